import type { Clock } from '@lockstep/model';
import { hasJoined, type QuorumLoss, quorumLossOf, type Replica } from '@lockstep/replica';
import { ELECTION_TIMEOUT_OPTION } from '@lockstep/state-machine';

/** Outlasts an election with a split vote, because pools close a connection whose PING fails. */
const GRACE_ELECTIONS = 3;

/** The threshold after which health checks fail for lack of a quorum. */
export class QuorumWatch {
  readonly loss: QuorumLoss;
  readonly #replica: Replica;

  constructor(replica: Replica, clock: Clock) {
    this.loss = quorumLossOf(replica, clock);
    this.#replica = replica;
  }

  /** @deprecated The replica times the loss. */
  update(): void {}

  get isLost(): boolean {
    const replica = this.#replica;
    if (replica.inContact) return false;
    const graceMs = GRACE_ELECTIONS * replica.state.option(ELECTION_TIMEOUT_OPTION);
    return !hasJoined(replica) || this.loss.ms > graceMs;
  }
}
