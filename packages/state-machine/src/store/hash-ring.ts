import type { Index } from '@lockstep/model';
import { hashText, type Lanes } from '../records/state-hash.ts';

/** Members compare their state hashes at the multiples of this index. */
export const HASH_CHECK_ENTRIES = 10_000;

const SIZE = 4096;

/**
 * The latest state hashes that were computed, for comparison with hash checks in the log. They are
 * not replicated state, so a member that has just started has none to compare.
 */
export class HashRing {
  readonly #indexes = new Float64Array(SIZE);
  readonly #lanes = new Int32Array(2 * SIZE);

  add(index: Index, { a, b }: Lanes): void {
    const at = index % SIZE;
    this.#indexes[at] = index;
    this.#lanes[2 * at] = a;
    this.#lanes[2 * at + 1] = b;
  }

  /** Sixteen hex digits; undefined when that entry is not remembered. */
  get(index: Index): string | undefined {
    const at = index % SIZE;
    if (this.#indexes[at] !== index || index === 0) return undefined;
    return hashText(this.#lanes[2 * at]!, this.#lanes[2 * at + 1]!);
  }
}
