/** A token bucket for actions that are cheap for a client and expensive for the member. */
export class Allowance {
  readonly #max: number;
  readonly #perSecond: number;
  #left: number;
  #atMs = performance.now();

  constructor(max: number, perSecond: number) {
    this.#max = max;
    this.#perSecond = perSecond;
    this.#left = max;
  }

  /** False if the limit is exceeded. */
  take(): boolean {
    const nowMs = performance.now();
    const more = ((nowMs - this.#atMs) * this.#perSecond) / 1000;
    this.#atMs = nowMs;
    this.#left = Math.min(this.#max, this.#left + more) - 1;
    return this.#left >= 0;
  }
}
