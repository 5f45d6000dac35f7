// Notices that members have different states, and stops the odd one.
//
// A batch without commands is a *comparison*: each member that applies it hashes its state, and
// sends the hash to the others. A member proposes one after each start and each installed snapshot,
// and serves nothing until it has the verdict. The leader also proposes one after each snapshot.
//
// Suppose that member 1 restarts with another fee in `apply`, and replays its log. Its comparison
// becomes entry 90. Members 2 and 3 have one hash there and are a majority, so member 1 stops.
// If member 3 is down, no hash has a majority. Member 1 then stops too, because it is the newcomer.
import type { Index, LinkInfo, MemberId } from '@lockstep/model';
import type { PeerMessage } from '@lockstep/transport';
import { NodeError, REPLACE } from './errors.ts';
import { INCOMPARABLE, WHY_INCOMPARABLE } from './machine.ts';
import type { Proposals, SentBatch } from './proposals.ts';
import type { SnapshotHost, Snapshots } from './snapshots.ts';

/** The node's protocol version, in the handshake. A member of version 1 disconnects on a hash. */
export const PROTOCOL_WITH_HASHES = 2;
/** Enough for all members to start at once. */
const KEPT_MAX = 128;
/** A newcomer waits this many election timeouts for a majority of equal hashes. */
const PATIENCE = 2;

interface ComparisonHost extends SnapshotHost {
  readonly proposals: Proposals;
  readonly snapshots: Snapshots;
  post(to: MemberId, message: PeerMessage): void;
}

const sourceOf = (hash: string): string => hash.split(' ')[0]!;

export class Comparisons {
  /** While false, this member proposes no command, answers no read and takes no snapshot. */
  isTrusted = false;
  readonly #host: ComparisonHost;
  /** Comparisons up to here are replayed from the log, and were decided long ago. */
  readonly #replayed: Index;
  readonly #hashes = new Map<Index, Map<MemberId, string>>();
  /** The connected members that take part. */
  readonly #linked = new Set<MemberId>();
  #isRequested = false;
  #hasWarned = false;
  /** The session of the last proposed comparison. A new session has lost it, if it was open. */
  #session: number | undefined;
  /** The comparison whose verdict this member waits for. */
  #awaited: { readonly index: Index; readonly deadlineMs: number } | undefined;

  constructor(host: ComparisonHost) {
    this.#host = host;
    this.#replayed = host.raft.commit;
  }

  request(): void {
    this.#isRequested = true;
  }

  /** Call when a snapshot has replaced the state. */
  distrust(): void {
    this.isTrusted = false;
    this.#awaited = undefined;
  }

  /** The comparison to propose now, if any. */
  take(): SentBatch | undefined {
    const { proposals } = this.#host;
    const isNeeded = !this.isTrusted && !this.#awaited && this.#session !== proposals.session;
    if (!isNeeded && !this.#isRequested) return undefined;
    this.#isRequested = false;
    this.#session = proposals.session;
    return proposals.takeEmpty();
  }

  /** Call when the applier has just applied a comparison. */
  reached(index: Index, isOwn: boolean): void {
    if (index <= this.#replayed) return;
    const { snapshots, settings } = this.#host;
    snapshots.hash((hash) => {
      if (hash === INCOMPARABLE && !this.#hasWarned) {
        this.#hasWarned = true;
        settings.log(WHY_INCOMPARABLE);
      }
      if (isOwn && !this.isTrusted) {
        this.#awaited = { index, deadlineMs: performance.now() + PATIENCE * settings.electionMs };
      }
      for (const to of this.#linked) this.#host.post(to, { kind: 'state-hash', index, hash });
      this.add(settings.id, index, hash);
    });
  }

  linkUp({ member, featureLevel = 1 }: LinkInfo): void {
    if (featureLevel < PROTOCOL_WITH_HASHES) return;
    this.#linked.add(member);
    for (const [index, hashes] of this.#hashes) {
      const hash = hashes.get(this.#host.settings.id);
      if (hash !== undefined) this.#host.post(member, { kind: 'state-hash', index, hash });
    }
  }

  linkDown(member: MemberId): void {
    this.#linked.delete(member);
  }

  /** Throws if this member is the odd one. */
  add(member: MemberId, index: Index, hash: string): void {
    const hashes = this.#hashes.get(index) ?? new Map<MemberId, string>();
    if (hashes.get(member) === hash) return;
    this.#hashes.set(index, hashes.set(member, hash));
    const { id, log } = this.#host.settings;
    const odd = this.#differing(index).filter((other) => member === id || member === other);
    if (odd.length > 0) log(differenceOf(id, odd, index));
    this.#judge(index);
    if (this.#hashes.size > KEPT_MAX) this.#hashes.delete(Math.min(...this.#hashes.keys()));
  }

  /** Throws if this member is the odd one. */
  tick(): void {
    if (this.#awaited !== undefined) this.#judge(this.#awaited.index);
  }

  /** Hashes of `digest` and `snapshot` are not compared, so that a program can add `digest`. */
  #differing(index: Index): MemberId[] {
    const hashes = this.#hashes.get(index);
    const own = hashes?.get(this.#host.settings.id);
    if (hashes === undefined || own === undefined) return [];
    const others = [...hashes].filter(([, hash]) => hash !== own);
    return others.filter(([, hash]) => sourceOf(hash) === sourceOf(own)).map(([member]) => member);
  }

  #judge(index: Index): void {
    const { id } = this.#host.settings;
    const { voters } = this.#host.raft.status().configuration;
    const hashes = this.#hashes.get(index);
    const sharing = (member: MemberId): number =>
      voters.filter((voter) => hashes?.get(voter) === hashes?.get(member)).length;
    const differing = this.#differing(index).filter((member) => voters.includes(member));
    if (differing.some((member) => sharing(member) > voters.length / 2)) {
      throw diverged(id, differing, index);
    }
    if (this.#awaited?.index !== index) return;
    const isOpen =
      differing.length > 0 || voters.some((one) => this.#linked.has(one) && !hashes?.has(one));
    const hasMajority = sharing(id) > voters.length / 2;
    if (isOpen && !hasMajority && performance.now() < this.#awaited.deadlineMs) return;
    if (differing.some((member) => sharing(member) >= sharing(id))) {
      throw diverged(id, differing, index);
    }
    this.isTrusted = true;
    this.#awaited = undefined;
  }
}

function differenceOf(id: MemberId, others: readonly MemberId[], index: Index): string {
  const names = others
    .toSorted((a, b) => a - b)
    .map((other) => `member ${other}`)
    .join(' and ');
  return `after entry ${index}, the state of member ${id} differs from that of ${names}`;
}

function diverged(id: MemberId, others: readonly MemberId[], index: Index): NodeError {
  return new NodeError(
    'DIVERGED',
    `${differenceOf(id, others, index)}. Either apply has changed for old commands, or it is not ` +
      'deterministic, or restore loses something. Start this member with corrected code; if it ' +
      `still differs, ${REPLACE}. If equal states can have different snapshots, for example in a ` +
      'new format, pass digest',
  );
}
