import type { Clock, Timer } from '@lockstep/model';
import type { DeferringRaft } from '@lockstep/raft';

/** Makes the leader send what it has held back from idle followers, after `delayMs` at most. */
export class DeferralTimer {
  readonly #raft: DeferringRaft;
  readonly #clock: Clock;
  readonly #delayMs: number;
  readonly #wake: () => void;
  #timer: Timer | undefined;
  #due = false;

  constructor(raft: DeferringRaft, clock: Clock, delayMs: number, wake: () => void) {
    this.#raft = raft;
    this.#clock = clock;
    this.#delayMs = delayMs;
    this.#wake = wake;
  }

  /** After a turn's frames were stepped: an answer that has arrived is not late. */
  release(): void {
    if (!this.#due) return;
    this.#due = false;
    this.#raft.sendDeferred();
  }

  /** After a turn's messages were sent. */
  arm(): void {
    if (this.#raft.deferring) this.#timer ??= this.#clock.setTimer(this.#delayMs, this.#expired);
  }

  stop(): void {
    this.#timer?.cancel();
  }

  readonly #expired = (): void => {
    this.#timer = undefined;
    this.#due = true;
    this.#wake();
  };
}
