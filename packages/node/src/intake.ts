// The leader's side of proposals.ts: it appends each member's batches once, and in order.
import type { MemberId, Term } from '@lockstep/model';
import { Queue } from '@lockstep/model';
import type { DeferringRaft, ProposeResult } from '@lockstep/raft';
import { type Batch, changeOf } from './batch.ts';
import type { Change } from './members.ts';

/** Batches beyond this are dropped, and their members send them again. */
const HELD_BYTES_MAX = 64 * 1024 * 1024;

/** A learner that lacks more entries has not caught up. */
const LAG_ENTRIES_MAX = 256;

type Position = Pick<Batch, 'incarnation' | 'session' | 'number'>;

export class Intake {
  readonly #raft: DeferringRaft;
  #term: Term = 0;
  /** The last batch that was taken from each member in this term. */
  readonly #last = new Map<MemberId, Position>();
  /** They wait for an open change of members, a transfer of leadership, or room in the log. */
  readonly #held = new Queue<{ readonly batch: Batch; readonly data: Uint8Array }>();
  #heldBytes = 0;

  constructor(raft: DeferringRaft) {
    this.#raft = raft;
  }

  offer(batch: Batch, data: Uint8Array): void {
    if (!this.#leads() || batch.term !== this.#term || this.#heldBytes > HELD_BYTES_MAX) return;
    const { origin, incarnation, session, number } = batch;
    const last = this.#last.get(origin) ?? { incarnation, session, number: 0 };
    const newer = incarnation - last.incarnation || session - last.session;
    if (newer < 0 || number !== (newer > 0 ? 1 : last.number + 1)) return;
    this.#last.set(origin, { incarnation, session, number });
    this.#held.push({ batch, data });
    this.#heldBytes += data.length;
  }

  /** Appends as many batches as Raft takes. */
  drain(): void {
    if (!this.#leads()) return;
    for (let next = this.#held.first; next !== undefined; next = this.#held.first) {
      if (this.#propose(next.batch, next.data) !== 'ok') return;
      this.#raft.awaitedBy(next.batch.origin);
      this.#held.shift();
      this.#heldBytes -= next.data.length;
    }
  }

  #leads(): boolean {
    const term = this.#raft.role === 'leader' ? this.#raft.term : 0;
    if (term !== this.#term) {
      this.#term = term;
      this.#last.clear();
      this.#held.clear();
      this.#heldBytes = 0;
    }
    return term > 0;
  }

  /** A change in a normal entry changes nothing. It tells its member that the leader declined. */
  #propose(batch: Batch, data: Uint8Array): ProposeResult {
    if (!batch.isChange) return this.#raft.propose([data]);
    if (this.#raft.status().pendingConfigurationIndex !== 0) return 'overloaded';
    const isSafe = this.#keepsQuorum(changeOf(batch));
    return isSafe ? this.#raft.proposeConfiguration(data) : this.#raft.propose([data]);
  }

  /** A voter that is down or far behind counts towards the quorum, but does not help reach it. */
  #keepsQuorum({ kind, id }: Change): boolean {
    const { configuration, peers, id: self, commit } = this.#raft.status();
    const peerOf = (member: MemberId) => peers.find((peer) => peer.id === member);
    const isUp = (member: MemberId): boolean =>
      member === self ||
      (peerOf(member)?.recentlyActive && peerOf(member)?.state === 'replicate') === true;
    if (kind === 'promote' && configuration.learners.includes(id)) {
      return isUp(id) && (id === self || commit - peerOf(id)!.match <= LAG_ENTRIES_MAX);
    }
    if (kind !== 'demote' || !configuration.voters.includes(id)) return true;
    const rest = configuration.voters.filter((voter) => voter !== id);
    // The removal of the last voter is refused at apply, with a reason of its own.
    return rest.length === 0 || rest.filter(isUp).length > rest.length / 2;
  }
}
