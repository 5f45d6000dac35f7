import type { Clock } from '@lockstep/model';
import { CUT_OFF_ELECTIONS } from '@lockstep/model';
import type { QuorumLoss, Replica } from '@lockstep/replica';
import { ELECTION_TIMEOUT_OPTION } from '@lockstep/state-machine';

/** The threshold after which health checks fail for lack of a quorum. */
export class QuorumWatch {
  readonly loss: QuorumLoss;
  readonly #replica: Replica;
  readonly #clock: Clock;
  #timedOutMs = Number.NEGATIVE_INFINITY;

  constructor(replica: Replica, clock: Clock) {
    this.loss = replica.quorumLoss;
    this.#replica = replica;
    this.#clock = clock;
  }

  /** A request has waited for the cluster in vain. */
  timedOut(): void {
    this.#timedOutMs = this.#clock.monotonicMs();
  }

  /** Whether the current loss has lasted long enough to fail a request. */
  get hasFailedRequest(): boolean {
    return this.isLost && this.#clock.monotonicMs() - this.#timedOutMs <= this.loss.ms;
  }

  get isLost(): boolean {
    const replica = this.#replica;
    if (replica.inContact) return false;
    const graceMs = CUT_OFF_ELECTIONS * replica.state.option(ELECTION_TIMEOUT_OPTION);
    return !replica.joined || this.loss.ms > graceMs;
  }
}
