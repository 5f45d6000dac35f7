const RECENT = 1024;

/** Count, sum, minimum and maximum of all samples, and quantiles of the newest 1,024. */
export class Distribution {
  count = 0;
  sum = 0;
  min = 0;
  max = 0;
  readonly #recent: number[] = [];

  add(value: number): void {
    if (this.count === 0 || value < this.min) this.min = value;
    if (value > this.max) this.max = value;
    this.#recent[this.count % RECENT] = value;
    this.count++;
    this.sum += value;
  }

  get average(): number {
    return this.count === 0 ? 0 : this.sum / this.count;
  }

  /** Nearest-rank quantile of the recent samples; 0 if there are none. */
  quantile(share: number): number {
    const sorted = [...this.#recent].sort((a, b) => a - b);
    const at = Math.ceil(sorted.length * share) - 1;
    return sorted[Math.max(0, at)] ?? 0;
  }

  reset(): void {
    this.count = 0;
    this.sum = 0;
    this.min = 0;
    this.max = 0;
    this.#recent.length = 0;
  }
}
