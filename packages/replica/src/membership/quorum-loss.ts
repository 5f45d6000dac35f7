import type { Clock } from '@lockstep/model';
import type { QuorumLoss, Replica } from '../contract.ts';

export class QuorumTimer implements QuorumLoss {
  readonly #replica: Replica;
  readonly #clock: Clock;
  #sinceMs: number | undefined;
  #lastMs = 0;

  constructor(replica: Replica, clock: Clock) {
    this.#replica = replica;
    this.#clock = clock;
  }

  /** Call it whenever the contact may have changed. Returns `ms`. */
  update(inContact = this.#replica.inContact, nowMs = this.#clock.monotonicMs()): number {
    if (!inContact) this.#sinceMs ??= nowMs;
    if (this.#sinceMs !== undefined) this.#lastMs = nowMs - this.#sinceMs;
    if (inContact) this.#sinceMs = undefined;
    return inContact ? 0 : this.#lastMs;
  }

  get ms(): number {
    return this.update();
  }

  get lastMs(): number {
    this.update();
    return this.#lastMs;
  }
}
