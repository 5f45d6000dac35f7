const GROWTH_MS = 1;

export interface Limits {
  readonly minMs: number;
  readonly maxMs: number;
  /** A command is late if it takes this much longer than the fastest. */
  readonly delayMs: number;
}

/** Below its limit, a budget admits a request of any size. */
export class Budget {
  usedMs = 0;
  limitMs: number;

  constructor(limitMs: number) {
    this.limitMs = limitMs;
  }

  get hasRoom(): boolean {
    return this.usedMs < this.limitMs;
  }

  use(ms: number): void {
    this.usedMs += ms;
  }
}

/**
 * A budget of the log. What counted work really takes depends on the processors, disks and network
 * of all members. So the limit follows the delay, as TCP's window follows congestion.
 */
export class Window extends Budget {
  readonly #limits: Limits;
  #fastestMs = Number.POSITIVE_INFINITY;
  #grownMs = Number.NEGATIVE_INFINITY;
  #cutMs = Number.NEGATIVE_INFINITY;

  constructor(limits: Limits) {
    super(2 * limits.minMs);
    this.#limits = limits;
  }

  /** Keeps the lowest limit until then. */
  slowDown(untilMs: number): void {
    this.limitMs = this.#limits.minMs;
    this.#cutMs = untilMs;
  }

  /** Call it for every command, before its room is released. */
  applied(submittedMs: number, nowMs: number): void {
    const { minMs, maxMs, delayMs } = this.#limits;
    const tookMs = nowMs - submittedMs;
    this.#fastestMs = Math.min(this.#fastestMs, tookMs);
    // Ignore commands that were submitted under the previous limit.
    if (submittedMs < this.#cutMs) return;
    if (tookMs > this.#fastestMs + delayMs) {
      // A delay that the lowest limit does not remove may be the distance to a new leader.
      if (this.limitMs === minMs) this.#fastestMs += GROWTH_MS;
      this.limitMs = Math.max(minMs, this.limitMs / 2);
      this.#cutMs = nowMs;
    } else if (!this.hasRoom && submittedMs >= this.#grownMs) {
      this.limitMs = Math.min(maxMs, this.limitMs + GROWTH_MS);
      this.#grownMs = nowMs;
    }
  }
}
