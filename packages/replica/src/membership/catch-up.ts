import { type BinaryReader, BinaryWriter, type MemberId } from '@lockstep/model';
import type { Loop } from '../loop/loop.ts';
import { isVoter } from './next-configuration.ts';

/** Door of the gossip by which the leader tells which learners have caught up. */
export const CAUGHT_UP = ':caught-up';

/** A learner may be promoted when it holds this part of the leader's log (etcd's rule) … */
const MATCH_PART = 0.9;
/** … and lacks no more entries than it can fetch in a moment: of a long log a tenth is much. */
const LAG_ENTRIES_MAX = 5000;

/** A member that says so is one without a state for so many election timeouts. */
const STATELESS_ELECTIONS = 2;

/** What the leader said so often per election timeout counts for one election timeout. */
const REPORTS_PER_ELECTION = 4;

/**
 * Which learners hold enough of the log to vote without holding up the cluster, and a state without
 * which they could not lead it. Only the leader knows; it tells the others, since a promotion may
 * be asked of any member.
 */
export class CatchUp {
  readonly #loop: Loop;
  #reported: { readonly by: MemberId; readonly ids: readonly MemberId[]; readonly atMs: number };
  #reportMs = Number.NEGATIVE_INFINITY;
  /** Members that wait for a state, and when they last said so. */
  readonly #stateless = new Map<MemberId, number>();

  constructor(loop: Loop) {
    this.#loop = loop;
    this.#reported = { by: 0, ids: [], atMs: Number.NEGATIVE_INFINITY };
  }

  /** As this member sees it, or as the leader has said lately. */
  has(id: MemberId): boolean {
    const { leads, raft, nowMs, settings } = this.#loop;
    if (leads) return this.#caughtUp().includes(id);
    const { by, ids, atMs } = this.#reported;
    return by === raft.leader && nowMs - atMs < settings.electionMs && ids.includes(id);
  }

  /** Once per tick while leading. */
  tick(nowMs: number): void {
    const { settings, configuration } = this.#loop;
    if (configuration.learners.length === 0) return;
    if (nowMs - this.#reportMs < settings.electionMs / REPORTS_PER_ELECTION) return;
    this.#reportMs = nowMs;
    const ids = this.#caughtUp();
    const writer = new BinaryWriter(32).varint(ids.length);
    for (const id of ids) writer.varint(id);
    this.#loop.gossip(CAUGHT_UP, writer.take());
  }

  /** Throws BinaryFormatError when malformed. */
  reported(by: MemberId, reader: BinaryReader): void {
    const ids: MemberId[] = [];
    for (let left = reader.varint(); left > 0; left--) ids.push(reader.varint());
    this.#reported = { by, ids, atMs: this.#loop.nowMs };
  }

  /** That member has the log at most: it knows neither what was applied nor who the members are. */
  lacksState(id: MemberId): void {
    this.#stateless.set(id, this.#loop.nowMs);
  }

  /** It installed the state that this member gave it. */
  hasState(id: MemberId): void {
    this.#stateless.delete(id);
  }

  #caughtUp(): MemberId[] {
    const { raft, contact, nowMs, settings } = this.#loop;
    const { peers, lastIndex, configuration } = raft.status();
    const statelessMs = nowMs - STATELESS_ELECTIONS * settings.electionMs;
    return peers
      .filter(({ id, match, state }) => {
        if (state !== 'replicate' || isVoter(configuration, id)) return false;
        if (match < MATCH_PART * lastIndex || lastIndex - match > LAG_ENTRIES_MAX) return false;
        if ((this.#stateless.get(id) ?? Number.NEGATIVE_INFINITY) > statelessMs) return false;
        return contact.heardWithin(id, settings.electionMs, nowMs);
      })
      .map(({ id }) => id);
  }
}
