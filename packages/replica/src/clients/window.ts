import { Resource } from './resource.ts';

const LIMIT_MS = { min: 2, start: 4, max: 32, growth: 1 };
/** A command is late if it takes this much longer than the fastest. */
const DELAY_MS_MAX = 20;

/**
 * The log as a resource. What counted work really takes depends on the processors, disks and
 * network of all members. So the limit follows the delay, as TCP's window follows congestion.
 */
export class Window extends Resource {
  #fastestMs = Number.POSITIVE_INFINITY;
  #grownMs = Number.NEGATIVE_INFINITY;
  #cutMs = Number.NEGATIVE_INFINITY;

  constructor() {
    super(LIMIT_MS.start);
  }

  /** Keeps the lowest limit until then. */
  slowDown(untilMs: number): void {
    this.limitMs = LIMIT_MS.min;
    this.#cutMs = untilMs;
  }

  applied(submittedMs: number, nowMs: number): void {
    const tookMs = nowMs - submittedMs;
    this.#fastestMs = Math.min(this.#fastestMs, tookMs);
    // What was submitted before a change says nothing about the new limit.
    if (submittedMs < this.#cutMs) return;
    if (tookMs > this.#fastestMs + DELAY_MS_MAX) {
      // A delay that the lowest limit does not remove may be the distance to a new leader.
      if (this.limitMs === LIMIT_MS.min) this.#fastestMs += LIMIT_MS.growth;
      this.limitMs = Math.max(LIMIT_MS.min, this.limitMs / 2);
      this.#cutMs = nowMs;
    } else if (this.queue.waiting > 0 && submittedMs >= this.#grownMs) {
      this.limitMs = Math.min(LIMIT_MS.max, this.limitMs + LIMIT_MS.growth);
      this.#grownMs = nowMs;
    }
  }
}
