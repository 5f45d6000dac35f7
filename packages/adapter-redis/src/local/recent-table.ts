/** An item of a RecentTable. Only the table writes these fields. */
export abstract class Recent {
  name = '';
  bucket = 0;
  sibling: this | undefined = undefined;
  older: this | undefined = undefined;
  newer: this | undefined = undefined;
}

/** More than the expected number of items. */
const BUCKETS = 2 ** 15;

/**
 * A hash table in insertion order that allocates nothing, for tens of thousands of short-lived
 * items. A Map would discard a 1 MB table every 12,000 names, which is enough to cause full garbage
 * collections while a million locks expire.
 */
export class RecentTable<T extends Recent> {
  readonly #buckets: (T | undefined)[] = new Array(BUCKETS).fill(undefined);
  readonly #seed: number;
  #newest: T | undefined = undefined;
  oldest: T | undefined = undefined;

  /** `seed` is 32 secret bits: clients must not be able to choose names that share a bucket. */
  constructor(seed: number) {
    this.#seed = seed;
  }

  get(name: string): T | undefined {
    let item = this.#buckets[this.#bucketOf(name)];
    while (item !== undefined && item.name !== name) item = item.sibling;
    return item;
  }

  /** Adds the item as the newest. Neither it nor its name may be in the table. */
  add(name: string, item: T): void {
    item.name = name;
    item.bucket = this.#bucketOf(name);
    item.sibling = this.#buckets[item.bucket];
    this.#buckets[item.bucket] = item;
    item.older = this.#newest;
    item.newer = undefined;
    if (this.#newest === undefined) this.oldest = item;
    else this.#newest.newer = item;
    this.#newest = item;
  }

  /** The item must be in the table. */
  remove(item: T): void {
    const { bucket, sibling, older, newer } = item;
    let before = this.#buckets[bucket]!;
    if (before === item) this.#buckets[bucket] = sibling;
    else {
      while (before.sibling !== item) before = before.sibling!;
      before.sibling = sibling;
    }
    if (older === undefined) this.oldest = newer;
    else older.newer = newer;
    if (newer === undefined) this.#newest = older;
    else newer.older = older;
    item.sibling = item.older = item.newer = undefined;
  }

  #bucketOf(name: string): number {
    let hash = this.#seed;
    for (let i = 0; i < name.length; i++) {
      hash = Math.imul(hash ^ name.charCodeAt(i), 0x5bd1e995);
      hash ^= hash >>> 15;
    }
    return hash & (BUCKETS - 1);
  }
}
