import type { Clock } from '@lockstep/model';
import { hasJoined, type Replica } from '@lockstep/replica';
import { ELECTION_TIMEOUT_OPTION } from '@lockstep/state-machine';

/** Long enough for an election with a split vote. */
const GRACE_ELECTIONS = 3;

/**
 * Decides when health checks must fail for lack of a quorum. Connection pools close a connection
 * whose PING fails, so an election must not fail it (docs/decisions/0016).
 */
export class QuorumWatch {
  readonly #replica: Replica;
  readonly #clock: Clock;
  /** When this member noticed the loss, so that a stall of its own does not use up the grace. */
  #lostAtMs: number | undefined;

  constructor(replica: Replica, clock: Clock) {
    this.#replica = replica;
    this.#clock = clock;
    this.update();
  }

  /** Call it whenever the contact may have changed. */
  update(): void {
    if (this.#replica.inContact) this.#lostAtMs = undefined;
    else this.#lostAtMs ??= this.#clock.monotonicMs();
  }

  get isLost(): boolean {
    this.update();
    if (this.#lostAtMs === undefined) return false;
    if (!hasJoined(this.#replica)) return true;
    const graceMs = GRACE_ELECTIONS * this.#replica.state.option(ELECTION_TIMEOUT_OPTION);
    return this.#clock.monotonicMs() - this.#lostAtMs > graceMs;
  }
}
