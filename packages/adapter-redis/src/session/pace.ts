import { type Clock, LIMITS, type Scheduler } from '@lockstep/model';

/** One connection's work in slices: after each the others have a round of the event loop. */
export class Pace {
  /** True from the end of a slice until `resume` is called. */
  isResting = false;
  readonly #clock: Clock;
  readonly #scheduler: Scheduler;
  readonly #resume: () => void;
  #sinceMs = 0;
  /** Over all starts: one round of the event loop may bring dozens of chunks. */
  #workedMs = 0;

  constructor(clock: Clock, scheduler: Scheduler, resume: () => void) {
    this.#clock = clock;
    this.#scheduler = scheduler;
    this.#resume = resume;
  }

  start(): void {
    this.#sinceMs = this.#clock.monotonicMs();
  }

  /** Counts the time since the last call of either. */
  count(): void {
    const nowMs = this.#clock.monotonicMs();
    this.#workedMs += nowMs - this.#sinceMs;
    this.#sinceMs = nowMs;
    if (this.#workedMs < LIMITS.applySliceMs) return;
    this.#workedMs = 0;
    this.isResting = true;
    // Twice: a door's scheduler runs the first before the event loop looks at its sockets.
    this.#scheduler.post(() =>
      this.#scheduler.post(() => {
        this.isResting = false;
        this.#resume();
      }),
    );
  }
}
