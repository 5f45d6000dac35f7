import type { ByteString } from '@lockstep/model';
import { countWork, WORK } from '@lockstep/model';
import sortedBTree from 'sorted-btree';
import { bulkLoad } from 'sorted-btree/extended/bulkLoad.js';

// sorted-btree is CommonJS. Node.js imports its exports object, with the class as `default`.
// Bundlers and test runners import the class itself.
type BTreeClass = typeof sortedBTree.default;
const BTree: BTreeClass =
  typeof sortedBTree === 'function' ? (sortedBTree as BTreeClass) : sortedBTree.default;

const compare = (a: ByteString, b: ByteString): number => (a < b ? -1 : a === b ? 0 : 1);

const STOP = { break: true } as const;

/** Keys in byte order, in a B+ tree. Callers keep a hash table beside it for fast exact lookups. */
export class OrderedMap<T> {
  #tree = new BTree<ByteString, T>(undefined, compare);

  /** Replaces the contents, many times faster than `set` would. The keys must be in order. */
  load(keys: ByteString[], items: T[]): void {
    this.#tree = bulkLoad(keys, items, this.#tree.maxNodeSize, compare, 1);
  }

  get(key: ByteString): T | undefined {
    return this.#tree.get(key);
  }

  set(key: ByteString, item: T): void {
    this.#tree.set(key, item);
  }

  delete(key: ByteString): void {
    this.#tree.delete(key);
  }

  /** Visits from ≤ key < to in order until `visit` returns false. Do not modify it meanwhile. */
  scan(
    from: ByteString,
    to: ByteString | undefined,
    visit: (key: ByteString, item: T) => boolean | undefined,
  ): void {
    const end = to ?? this.#tree.maxKey();
    if (end === undefined) return;
    // Creating one of the library's iterators costs several times more than a short scan.
    this.#tree.forRange(from, end, to === undefined, (key, item) => {
      countWork(WORK.visit);
      return visit(key, item) === false ? STOP : undefined;
    });
  }

  /** Like `scan`, over two maps. A key that is in both must have the same item, and comes once. */
  scanWith(
    other: OrderedMap<T>,
    from: ByteString,
    to: ByteString | undefined,
    visit: (item: T) => boolean | undefined,
  ): void {
    const [ours, theirs] = [this.#tree.entries(from, []), other.#tree.entries(from, [])];
    let x: [ByteString, T] | undefined = ours.next().value;
    let y: [ByteString, T] | undefined = theirs.next().value;
    for (;;) {
      const pair = y === undefined || (x !== undefined && x[0] < y[0]) ? x : y;
      if (pair === undefined || (to !== undefined && pair[0] >= to)) return;
      countWork(WORK.visit);
      if (visit(pair[1]) === false) return;
      const key = pair[0];
      if (key === x?.[0]) x = ours.next().value;
      if (key === y?.[0]) y = theirs.next().value;
    }
  }
}
