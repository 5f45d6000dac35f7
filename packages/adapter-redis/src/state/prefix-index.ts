// Finds a database's keys by their beginning. Keeping keys in byte order slows down every write,
// so the order exists only in databases that are searched. Sorting a large one at once would stall
// the member, so each search sorts a part and reads through the rest.
import type { ByteString } from '@lockstep/model';
import { countWork, WORK } from '@lockstep/model';
import { OrderedMap } from '@lockstep/state-machine';

/** A database is sorted after so many searches, or sooner if it is small. */
const PARTS_MAX = 16;
const PART_KEYS_MIN = 10_000;
const PAGE_KEYS = 1000;
/** The work of sorting one key, for the scheduler. */
const SORT_WORK = 30;
const ALL_SORTED = Number.POSITIVE_INFINITY;
/** Sorts after every byte. */
const ABOVE_BYTES = '\u0100';

interface HashedKeys {
  readonly size: number;
  page(from: number, count: number): { readonly keys: ByteString[]; readonly next: number };
}

/** How much is sorted differs between members, so no result or charge may depend on it. */
export class PrefixIndex {
  readonly #keys: HashedKeys;
  readonly #sorted = new OrderedMap<undefined>();
  /** `#sorted` has exactly the keys whose hash is lower. */
  #sortedBelow = 0;

  constructor(keys: HashedKeys) {
    this.#keys = keys;
  }

  added(key: ByteString, hash: number): void {
    if (hash < this.#sortedBelow) this.#sorted.set(key, undefined);
  }

  removed(key: ByteString, hash: number): void {
    if (hash < this.#sortedBelow) this.#sorted.delete(key);
  }

  /** The keys that begin with `prefix`, in no promised order. Undefined if there are too many. */
  find(prefix: ByteString, countMax: number): ByteString[] | undefined {
    this.#sortPart();
    const found: ByteString[] = [];
    this.#sorted.scan(prefix, prefix + ABOVE_BYTES, (key) => found.push(key) <= countMax);
    for (let from = this.#sortedBelow; from !== ALL_SORTED && found.length <= countMax;) {
      const { keys, next } = this.#keys.page(from, PAGE_KEYS);
      for (const key of keys) if (key.startsWith(prefix)) found.push(key);
      countWork(WORK.visit * keys.length);
      from = next || ALL_SORTED;
    }
    return found.length <= countMax ? found : undefined;
  }

  #sortPart(): void {
    let left = Math.max(PART_KEYS_MIN, this.#keys.size / PARTS_MAX);
    while (this.#sortedBelow !== ALL_SORTED && left > 0) {
      const { keys, next } = this.#keys.page(this.#sortedBelow, PAGE_KEYS);
      for (const key of keys) this.#sorted.set(key, undefined);
      this.#sortedBelow = next || ALL_SORTED;
      left -= keys.length;
      countWork(SORT_WORK * keys.length);
    }
  }
}
