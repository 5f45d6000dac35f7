import type { Clock, Scheduler, Sliced } from '@lockstep/model';

const SLICE_MS = 5;
/** Ends a slice also if the clock does not advance, as in the simulator. */
const SLICE_STEPS_MAX = 4096;

interface Job {
  /** Does one step; false when the job is over. */
  step(): boolean;
}

/**
 * Runs long work in slices, one slice per iteration of the event loop. Jobs run in sequence, so
 * any number of requests costs one slice per iteration and the memory of one job.
 */
export class TimeSlicer {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #scheduler: Scheduler;
  readonly #jobs: Job[] = [];
  #isBusy = false;

  constructor(ports: {
    readonly clock: Pick<Clock, 'monotonicMs'>;
    readonly scheduler: Scheduler;
  }) {
    this.#clock = ports.clock;
    this.#scheduler = ports.scheduler;
  }

  /** Short work is done before this returns. `done` is not called once `isCancelled` is true. */
  run<T>(work: Sliced<T>, done: (result: T) => void, isCancelled = (): boolean => false): void {
    this.#jobs.push({
      step() {
        if (isCancelled()) return false;
        const step = work.next();
        if (step.done === true) done(step.value);
        return step.done !== true;
      },
    });
    if (!this.#isBusy) this.#slice();
  }

  #slice(): void {
    this.#isBusy = true;
    const endMs = this.#clock.monotonicMs() + SLICE_MS;
    for (let left = SLICE_STEPS_MAX; this.#jobs.length > 0; left--) {
      if (left === 0 || this.#clock.monotonicMs() >= endMs) {
        this.#scheduler.post(() => this.#slice());
        return;
      }
      if (!this.#jobs[0]!.step()) this.#jobs.shift();
    }
    this.#isBusy = false;
  }
}
