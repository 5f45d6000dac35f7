import type { ByteString } from '@lockstep/model';
import sortedBTree from 'sorted-btree';

// A CommonJS package: Node hands its exports over, in which the class is `default`; bundlers and
// test runners hand over the class itself.
type BTreeClass = typeof sortedBTree.default;
const BTree: BTreeClass =
  typeof sortedBTree === 'function' ? (sortedBTree as BTreeClass) : sortedBTree.default;

const compare = (a: ByteString, b: ByteString): number => (a < b ? -1 : a > b ? 1 : 0);

/** V8 hashes longer strings by their length alone: a Map compares with all of that length. */
export const HASHED_BYTES_MAX = 16_383;

/** Keys in byte order over a B+ tree. Exact look-ups belong to the Map that stands beside it. */
export class OrderedMap<T> {
  readonly #tree = new BTree<ByteString, T>(undefined, compare);

  get size(): number {
    return this.#tree.size;
  }

  has(key: ByteString): boolean {
    return this.#tree.has(key);
  }

  get(key: ByteString): T | undefined {
    return this.#tree.get(key);
  }

  set(key: ByteString, item: T): void {
    this.#tree.set(key, item);
  }

  delete(key: ByteString): boolean {
    return this.#tree.delete(key);
  }

  keys(): Iterable<ByteString> {
    return this.#tree.keysArray();
  }

  values(): Iterable<T> {
    return this.#tree.valuesArray();
  }

  /** Ascending over from ≤ key < to until `visit` returns false. Must not change meanwhile. */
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
