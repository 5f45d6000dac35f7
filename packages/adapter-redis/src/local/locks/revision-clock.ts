import type { ClusterTimeMs, Revision } from '@lockstep/model';
import { bisect } from '@lockstep/model';

const SAMPLES_MAX = 16_384;
/** Thinning keeps one sample per 1/256 of its age: under 7,000 samples for ten years. */
const PRECISION = 256;

/**
 * When each revision was applied, to within 0.5 % of its age and in fixed memory. A token is a
 * revision, so this gives the age of any lock without a table of locks.
 */
export class RevisionClock {
  /** Sample `i` covers the revisions above `#after[i]`, up to those of the next sample. */
  readonly #after = new Float64Array(SAMPLES_MAX);
  readonly #times = new Float64Array(SAMPLES_MAX);
  #count = 0;
  #revision: Revision;

  /** The times of `revision` and earlier ones are not known. */
  constructor(revision: Revision) {
    this.#revision = revision;
  }

  /** `revision` is the last one that a transaction at `time` took. */
  advance(revision: Revision, time: ClusterTimeMs): void {
    if (revision <= this.#revision) return;
    if (this.#count === 0 || this.#times[this.#count - 1] !== time) {
      if (this.#count === SAMPLES_MAX) this.#thin(time);
      this.#after[this.#count] = this.#revision;
      this.#times[this.#count++] = time;
    }
    this.#revision = revision;
  }

  ageOf(revision: Revision, now: ClusterTimeMs): number | undefined {
    const high = this.#count;
    // Most locks are young.
    const from = high > 16 && this.#after[high - 16]! < revision ? high - 16 : 0;
    const low = bisect(from, high, (at) => this.#after[at]! < revision);
    return low === 0 ? undefined : Math.max(0, now - this.#times[low - 1]!);
  }

  #thin(now: ClusterTimeMs): void {
    let kept = 1;
    for (let i = 1; i < this.#count; i++) {
      // Dropping a sample extends the previous one to the start of the next.
      const end = i + 1 < this.#count ? this.#times[i + 1]! : now;
      if (end - this.#times[kept - 1]! <= (now - end) / PRECISION) continue;
      this.#after[kept] = this.#after[i]!;
      this.#times[kept++] = this.#times[i]!;
    }
    this.#count = Math.min(kept, SAMPLES_MAX - 1);
  }
}
