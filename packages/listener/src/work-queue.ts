import type { Clock, Scheduler } from '@lockstep/model';

/** After this much work, the queue yields to the event loop. */
const SLICE_MS = 10;

/**
 * Runs many short tasks in order, in slices, so that a burst does not delay heartbeats and other
 * clients. For one long task, use `TimeSlicer`. That cannot pace a burst, because it starts a new
 * slice for each task that finds it idle.
 */
export class WorkQueue {
  readonly #clock: Clock;
  readonly #scheduler: Scheduler;
  readonly #waiting: (() => void)[] = [];
  #spentMs = 0;

  constructor({ clock, scheduler }: { readonly clock: Clock; readonly scheduler: Scheduler }) {
    this.#clock = clock;
    this.#scheduler = scheduler;
  }

  run(work: () => void): void {
    if (this.#spentMs < SLICE_MS && this.#waiting.length === 0) {
      this.#do(work);
      return;
    }
    this.#waiting.push(work);
    if (this.#waiting.length === 1) this.#scheduler.post(() => this.#next());
  }

  #next(): void {
    this.#spentMs = 0;
    while (this.#waiting.length > 0 && this.#spentMs < SLICE_MS) this.#do(this.#waiting.shift()!);
    if (this.#waiting.length > 0) this.#scheduler.post(() => this.#next());
  }

  #do(work: () => void): void {
    const startMs = this.#clock.monotonicMs();
    work();
    this.#spentMs += this.#clock.monotonicMs() - startMs;
  }
}
