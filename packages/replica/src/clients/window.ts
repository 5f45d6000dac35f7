import { Resource } from './resource.ts';

const LIMIT_MS = { min: 3, start: 4, max: 32, growth: 1 };
/** A command is late if it takes this much longer than the fastest. */
const DELAY_MS_MAX = 20;

/**
 * The log as a resource. What counted work really takes depends on the processors, disks and
 * network of all members. So the limit follows the delay, as TCP's window follows congestion.
 */
export class Window extends Resource {
  #fastestMs = Number.POSITIVE_INFINITY;
  #changedMs = Number.NEGATIVE_INFINITY;

  constructor() {
    super(LIMIT_MS.start);
  }

  /** Keeps the lowest limit until then. */
  slowDown(untilMs: number): void {
    this.limitMs = LIMIT_MS.min;
    this.#changedMs = untilMs;
  }

  applied(submittedMs: number, nowMs: number): void {
    const tookMs = nowMs - submittedMs;
    this.#fastestMs = Math.min(this.#fastestMs, tookMs);
    // What was submitted before the last change says nothing about the present limit.
    if (submittedMs < this.#changedMs) return;
    const isLate = tookMs > this.#fastestMs + DELAY_MS_MAX;
    if (!isLate && this.queue.waiting === 0) return;
    // A delay that the lowest limit does not remove may be the distance to a new leader.
    if (isLate && this.limitMs === LIMIT_MS.min) this.#fastestMs += LIMIT_MS.growth;
    const limitMs = isLate ? this.limitMs / 2 : this.limitMs + LIMIT_MS.growth;
    this.limitMs = Math.min(LIMIT_MS.max, Math.max(LIMIT_MS.min, limitMs));
    this.#changedMs = nowMs;
  }
}
