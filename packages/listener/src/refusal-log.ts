/** Each reason is logged once per interval. The next line reports the number of repeats. */
const REPEAT_MS = 60_000;
/** Lines per window, so that a client cannot flood the log by varying the reason. */
const LINES_MAX = 20;
const LINES_WINDOW_MS = 10_000;
const REASONS_MAX = 100;

interface Reason {
  saidMs: number;
  times: number;
}

/** Logs refused connections at a bounded rate, because refused peers keep retrying. */
export class RefusalLog {
  readonly #say: (text: string) => void;
  readonly #nowMs: () => number;
  readonly #reasons = new Map<string, Reason>();
  #windowMs = Number.NEGATIVE_INFINITY;
  #lines = 0;
  #unsaid = 0;

  /** `nowMs` is monotonic. */
  constructor(say: (text: string) => void, nowMs: () => number) {
    this.#say = say;
    this.#nowMs = nowMs;
  }

  add(text: string): void {
    const nowMs = this.#nowMs();
    const known = this.#reasons.get(text);
    if (known !== undefined && nowMs - known.saidMs < REPEAT_MS) {
      known.times++;
      return;
    }
    if (nowMs - this.#windowMs >= LINES_WINDOW_MS) this.#openWindow(nowMs);
    if (++this.#lines > LINES_MAX) {
      this.#unsaid++;
      return;
    }
    const times = known?.times ?? 0;
    this.#say(times === 0 ? text : `${text} (repeated ${times} times)`);
    this.#reasons.delete(text);
    this.#reasons.set(text, { saidMs: nowMs, times: 0 });
    if (this.#reasons.size <= REASONS_MAX) return;
    for (const oldest of this.#reasons.keys()) {
      this.#reasons.delete(oldest);
      return;
    }
  }

  #openWindow(nowMs: number): void {
    if (this.#unsaid > 0) this.#say(`${this.#unsaid} more connections were refused`);
    this.#windowMs = nowMs;
    this.#lines = 0;
    this.#unsaid = 0;
  }
}
