import type { Signal } from './trigger.ts';
import { onAbort } from './wait.ts';

/** Runs a bounded number of tasks at a time, and the others in order of arrival. */
export class Limiter {
  #free: number;
  readonly #waiting = new Set<() => void>();

  constructor(slots: number) {
    this.#free = slots;
  }

  async run<T>(signal: Signal | undefined, task: () => Promise<T>): Promise<T> {
    await this.enter(signal);
    try {
      return await task();
    } finally {
      this.leave();
    }
  }

  /** Returns a promise only if the caller must wait for its slot. */
  enter(signal: Signal | undefined): Promise<void> | undefined {
    signal?.throwIfAborted();
    if (this.#free > 0) {
      this.#free -= 1;
      return undefined;
    }
    return new Promise((resolve, reject) => {
      const start = (): void => {
        this.#waiting.delete(start);
        stopListening();
        resolve();
      };
      this.#waiting.add(start);
      const stopListening = onAbort(signal, () => {
        this.#waiting.delete(start);
        reject(signal?.reason);
      });
    });
  }

  leave(): void {
    if (this.#waiting.size === 0) this.#free += 1;
    else this.#waiting.values().next().value!();
  }
}
