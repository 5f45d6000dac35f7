import type { Resource } from './resource.ts';

const LIMIT_MS_MIN = 2;
/** The limit that heavy work meets when it begins beside quiet clients. */
const LIMIT_MS_START = 4;
const GROWTH_PER_MS = 0.005;
/** A quiet client's command is late if it takes this much longer than the fastest recent one. */
const DELAY_MS_MAX = 20;
/** The fastest command is remembered for one to two of these periods. */
const PERIOD_MS = 10_000;
/** For a while after the light lane was this full, light flows cause the delay themselves. */
const CROWDED_SHARE = 0.8;
const CROWDED_MS = 250;

/**
 * Sets the limit of the log's shared lane. Apply time is only a part of what a command costs: the
 * rest depends on the disks, the network and the other members. So the limit follows the delay
 * that quiet clients see, as TCP's window follows congestion.
 */
export class Window {
  readonly #log: Resource<unknown>;
  readonly #limitMsMax: number;
  readonly #restedMsMin: number;
  #limitMs: number;
  #updatedMs = 0;
  #cutMs = Number.NEGATIVE_INFINITY;
  #slowedUntilMs = Number.NEGATIVE_INFINITY;
  #crowdedUntilMs = Number.NEGATIVE_INFINITY;
  #periodEndMs = Number.NEGATIVE_INFINITY;
  #fastestMs = Number.POSITIVE_INFINITY;
  #fastestBeforeMs = Number.POSITIVE_INFINITY;
  #overrunMs = 0;
  /** The lower of the last two overruns, which a pause of the process does not raise. */
  #floorMs = 0;

  constructor(log: Resource<unknown>) {
    this.#log = log;
    this.#limitMsMax = log.shared.limitMs;
    this.#restedMsMin = log.rested.limitMs;
    this.#limitMs = log.shared.limitMs;
  }

  /** Keeps the lowest limit for a while, because another member applies more slowly. */
  slowDown(ms: number, nowMs: number): void {
    this.#slowedUntilMs = nowMs + ms;
    this.update(nowMs);
  }

  /** Call after a command has taken room in the light lane. */
  admitted(nowMs: number): void {
    const { light } = this.#log;
    if (light.usedMs <= CROWDED_SHARE * light.limitMs) return;
    this.#crowdedUntilMs = nowMs + CROWDED_MS;
    this.update(nowMs);
  }

  /** A light command that was its flow's only one has been applied. */
  observe(submittedMs: number, nowMs: number): void {
    const tookMs = nowMs - submittedMs;
    if (nowMs >= this.#periodEndMs) {
      this.#periodEndMs = nowMs + PERIOD_MS;
      this.#fastestBeforeMs = this.#fastestMs;
      this.#fastestMs = tookMs;
    }
    this.#fastestMs = Math.min(this.#fastestMs, tookMs);
    const { shared } = this.#log;
    if (shared.isFree) this.#limitMs = Math.min(this.#limitMs, LIMIT_MS_START);
    const delayMs = tookMs - Math.min(this.#fastestMs, this.#fastestBeforeMs);
    // What was submitted before the last cut says nothing about the new limit.
    if (delayMs <= DELAY_MS_MAX || submittedMs < this.#cutMs) return;
    this.#cutMs = nowMs;
    this.#limitMs = Math.max(LIMIT_MS_MIN, this.#limitMs / 2);
  }

  /**
   * Requests that cannot be sliced took this much more than their lane in the last iteration. They
   * cause delay that a smaller limit does not remove, so commands get as much room.
   */
  overran(ms: number): void {
    this.#floorMs = Math.min(ms, this.#overrunMs);
    this.#overrunMs = ms;
  }

  /** Call once in each iteration, before waiting flows are served. */
  update(nowMs: number): void {
    const { shared, rested } = this.#log;
    const elapsedMs = Math.max(0, nowMs - this.#updatedMs);
    const grownMs = Math.max(this.#floorMs, this.#limitMs + elapsedMs * GROWTH_PER_MS);
    this.#limitMs = Math.min(this.#limitMsMax, grownMs);
    this.#updatedMs += elapsedMs;
    if (nowMs < this.#slowedUntilMs) shared.limitMs = LIMIT_MS_MIN;
    else shared.limitMs = nowMs < this.#crowdedUntilMs ? this.#limitMsMax : this.#limitMs;
    // A pool of connections that wakes up waits in the rested lane, and must not get less there.
    rested.limitMs = Math.max(this.#restedMsMin, shared.limitMs);
  }
}
