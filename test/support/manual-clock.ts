import type { Clock } from '@lockstep/model';

/** Timers run only in `advance`. */
export class ManualClock implements Clock {
  /** Added at each reading, so that the scheduler finds that work takes time. */
  readingMs = 0;
  #nowMs = 0;
  readonly #timers = new Set<{ atMs: number; callback: () => void }>();
  monotonicMs = () => {
    this.#nowMs += this.readingMs;
    return this.#nowMs;
  };
  wallMs = () => 1_800_000_000_000 + this.#nowMs;

  setTimer(delayMs: number, callback: () => void) {
    const timer = { atMs: this.#nowMs + delayMs, callback };
    this.#timers.add(timer);
    return { cancel: () => void this.#timers.delete(timer) };
  }

  advance(ms: number): void {
    this.#nowMs += ms;
    for (const timer of [...this.#timers]) {
      if (timer.atMs <= this.#nowMs && this.#timers.delete(timer)) timer.callback();
    }
  }
}
