import type { ByteString } from '@lockstep/model';
import sortedBTree from 'sorted-btree';

// sorted-btree is CommonJS. Node.js imports its exports object, with the class as `default`.
// Bundlers and test runners import the class itself.
type BTreeClass = typeof sortedBTree.default;
const BTree: BTreeClass =
  typeof sortedBTree === 'function' ? (sortedBTree as BTreeClass) : sortedBTree.default;

const compare = (a: ByteString, b: ByteString): number => (a < b ? -1 : a > b ? 1 : 0);

/** Keys in byte order, in a B+ tree. Callers keep a Map beside it for fast exact lookups. */
export class OrderedMap<T> {
  readonly #tree = new BTree<ByteString, T>(undefined, compare);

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
    for (const pair of this.#tree.entries(from, [])) {
      if (to !== undefined && pair[0] >= to) return;
      if (visit(pair[0], pair[1]) === false) return;
    }
  }
}
