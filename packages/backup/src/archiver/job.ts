import type { Clock } from '@lockstep/model';

const PAUSE_MS_MIN = 1000;

/**
 * Work that runs once at a time, and pauses ever longer while it fails. A run that hangs is never
 * abandoned for another: on a network file system each would block one more of Node's threads.
 */
export class Job {
  /** Why the last run failed. */
  failure: string | undefined;
  failures = 0;
  running: Promise<void> | undefined;
  readonly #clock: Clock;
  readonly #pauseMsMax: number;
  #pauseMs = 0;
  #readyAtMs = 0;

  constructor(clock: Clock, pauseMsMax: number) {
    this.#clock = clock;
    this.#pauseMsMax = pauseMsMax;
  }

  get isReady(): boolean {
    return this.running === undefined && this.#clock.monotonicMs() >= this.#readyAtMs;
  }

  start(work: () => Promise<void>): void {
    this.running = work()
      .then(
        () => {
          this.failure = undefined;
          this.#pauseMs = 0;
        },
        (error: Error) => {
          this.failure = error.message;
          this.failures++;
          this.#pauseMs = Math.min(this.#pauseMsMax, 2 * this.#pauseMs || PAUSE_MS_MIN);
          this.#readyAtMs = this.#clock.monotonicMs() + this.#pauseMs;
        },
      )
      .finally(() => {
        this.running = undefined;
      });
  }
}
