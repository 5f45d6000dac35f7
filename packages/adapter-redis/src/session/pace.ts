import { type Clock, LIMITS, type Scheduler } from '@lockstep/model';

/** Splits one connection's work into time slices, and yields to the event loop after each. */
export class Pace {
  /** True from the end of a slice until `resume` is called. */
  isResting = false;
  readonly #clock: Clock;
  readonly #scheduler: Scheduler;
  readonly #resume: () => void;
  #sinceMs = 0;
  /** Adds up across calls of `start`: one event loop iteration may bring dozens of chunks. */
  #workedMs = 0;

  constructor(clock: Clock, scheduler: Scheduler, resume: () => void) {
    this.#clock = clock;
    this.#scheduler = scheduler;
    this.#resume = resume;
  }

  start(): void {
    this.#sinceMs = this.#clock.monotonicMs();
  }

  /** Adds the time since the last `start` or `count`, and rests if the slice is used up. */
  count(): void {
    const nowMs = this.#clock.monotonicMs();
    this.#workedMs += nowMs - this.#sinceMs;
    this.#sinceMs = nowMs;
    if (this.#workedMs < LIMITS.applySliceMs) return;
    this.#workedMs = 0;
    this.isResting = true;
    // Post twice: the scheduler runs the first callback before the event loop polls sockets.
    this.#scheduler.post(() =>
      this.#scheduler.post(() => {
        this.isResting = false;
        this.#resume();
      }),
    );
  }
}
