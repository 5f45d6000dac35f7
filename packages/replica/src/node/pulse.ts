// Waking up costs a process more than most periodic checks do. So they all share one timer.
import type { Timer } from '@lockstep/model';

/** The loop's tick by default, which wakes a member anyway. */
const PULSE_MS = 50;

interface Duty {
  readonly intervalMs: number;
  readonly callback: () => void;
  dueMs: number;
}

export class Pulse {
  readonly #nowMs: () => number;
  readonly #duties = new Set<Duty>();
  #timer: NodeJS.Timeout | undefined;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** As `Clock.every`. An interval that is no multiple of the pulse gets its own timer. */
  every(intervalMs: number, callback: () => void): Timer {
    if (intervalMs % PULSE_MS !== 0) {
      const timer = setInterval(callback, intervalMs);
      return { cancel: () => clearInterval(timer) };
    }
    const duty = { intervalMs, callback, dueMs: this.#nowMs() + intervalMs };
    this.#duties.add(duty);
    this.#timer ??= setInterval(this.#beat, PULSE_MS);
    return { cancel: () => this.#remove(duty) };
  }

  #remove(duty: Duty): void {
    this.#duties.delete(duty);
    if (this.#duties.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  /** Each duty runs at the pulse that is nearest to its time. */
  readonly #beat = (): void => {
    const nowMs = this.#nowMs();
    for (const duty of this.#duties) {
      if (duty.dueMs - nowMs > PULSE_MS / 2) continue;
      duty.dueMs = nowMs + duty.intervalMs;
      duty.callback();
    }
  };
}
