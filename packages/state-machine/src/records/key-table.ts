import { type ByteString, NameMap, writeByteString } from '@lockstep/model';

export interface Keyed {
  readonly key: ByteString;
}

/** The top byte of a hash selects the part, and its low bits the cell. */
const PARTS = 256;
const CELLS_MIN = 8;
/** An item is at most this far from its first cell. */
const PROBES_MAX = 128;
/** V8 hashes longer keys faster than a loop does. */
const HASHED_BYTES_MAX = 256;
const FREE = 0;
const NONE = -1;

/**
 * Items by their keys. A Map of a million strings misses the processor's cache several times in
 * each lookup, because it reads the keys that it passes. This table compares stored hashes first.
 * It is split into parts that grow and shrink separately, so no step rehashes every key.
 */
export class KeyTable<T extends Keyed> {
  readonly #parts: (Part<T> | undefined)[] = new Array(PARTS).fill(undefined);
  #size = 0;
  /** Caches the last lookup, because a command reads its key several times. */
  #key: ByteString | undefined = undefined;
  #hash = 0;
  #item: T | undefined = undefined;

  get size(): number {
    return this.#size;
  }

  get(key: ByteString): T | undefined {
    if (key !== this.#key) {
      const hash = hashOf(key);
      this.#key = key;
      this.#hash = hash;
      this.#item = this.#parts[hash >>> 24]?.get(key, hash);
    }
    return this.#item;
  }

  has(key: ByteString): boolean {
    return this.get(key) !== undefined;
  }

  /** Does nothing if the key is present. */
  add(item: T): void {
    if (this.has(item.key)) return;
    const number = this.#hash >>> 24;
    this.#parts[number] ??= new Part();
    this.#parts[number].add(item, this.#hash);
    this.#item = item;
    this.#size++;
  }

  delete(key: ByteString): void {
    const item = this.get(key);
    if (item === undefined) return;
    this.#parts[this.#hash >>> 24]!.delete(item.key, this.#hash);
    this.#item = undefined;
    this.#size--;
  }

  /** In no promised order. Items may change meanwhile, or be deleted and added again. */
  *values(): Generator<T> {
    for (const part of this.#parts) {
      if (part === undefined) continue;
      const { deletions } = part;
      for (const item of part.list()) {
        const current = part.deletions === deletions ? item : this.get(item.key);
        if (current !== undefined) yield current;
      }
      yield* part.spilled();
    }
  }

  *keys(): Generator<ByteString> {
    for (const { key } of this.values()) yield key;
  }
}

/**
 * Open addressing with linear probing. The hash has no secret, so a client can choose keys that
 * collide. Those that find no cell nearby go into a Map, whose hash V8 seeds at random.
 */
class Part<T extends Keyed> {
  deletions = 0;
  /** Two numbers for each cell: a hash, and its item's position. */
  #cells = new Int32Array(2 * CELLS_MIN);
  /**
   * New items are adjacent here, which the garbage collector handles much faster than scattered
   * ones. A vacant position holds the next vacant one.
   */
  #items: (T | number)[] = [];
  #vacant = NONE;
  #used = 0;
  #overflow: NameMap<T> | undefined = undefined;

  get(key: ByteString, hash: number): T | undefined {
    const cell = this.#find(key, hash);
    if (cell !== NONE) return this.#items[this.#cells[cell + 1]!] as T;
    return this.#overflow?.size ? this.#overflow.get(key) : undefined;
  }

  add(item: T, hash: number): void {
    if (3 * this.#used >= this.#cells.length) this.#resize(2 * this.#cells.length);
    if (item.key.length > HASHED_BYTES_MAX) this.#spill(item);
    else this.#place(this.#keep(item), hash);
  }

  /** The key must be present. */
  delete(key: ByteString, hash: number): void {
    this.deletions++;
    const cell = this.#find(key, hash);
    if (cell === NONE) {
      this.#overflow!.delete(key);
      return;
    }
    this.#release(this.#cells[cell + 1]!);
    this.#free(cell);
    const { length } = this.#cells;
    if (length > 2 * CELLS_MIN && 12 * this.#used < length) this.#resize(length / 2);
  }

  /** A copy of the items that have a cell. */
  list(): T[] {
    return this.#items.filter((item) => typeof item !== 'number');
  }

  /** Not a copy, because similar long keys can all be here. */
  spilled(): Iterable<T> {
    return this.#overflow?.values() ?? [];
  }

  #find(key: ByteString, hash: number): number {
    const cells = this.#cells;
    const mask = cells.length - 1;
    for (let probe = 0, cell = (hash << 1) & mask; probe < PROBES_MAX; probe++) {
      const found = cells[cell];
      if (found === FREE) break;
      if (found === hash && (this.#items[cells[cell + 1]!] as T).key === key) return cell;
      cell = (cell + 2) & mask;
    }
    return NONE;
  }

  #place(position: number, hash: number): void {
    const cells = this.#cells;
    const mask = cells.length - 1;
    for (let probe = 0, cell = (hash << 1) & mask; probe < PROBES_MAX; probe++) {
      if (cells[cell] === FREE) {
        cells[cell] = hash;
        cells[cell + 1] = position;
        this.#used++;
        return;
      }
      cell = (cell + 2) & mask;
    }
    this.#spill(this.#release(position));
  }

  #keep(item: T): number {
    const position = this.#vacant;
    if (position === NONE) return this.#items.push(item) - 1;
    this.#vacant = this.#items[position] as number;
    this.#items[position] = item;
    return position;
  }

  #release(position: number): T {
    const item = this.#items[position] as T;
    this.#items[position] = this.#vacant;
    this.#vacant = position;
    return item;
  }

  #spill(item: T): void {
    this.#overflow ??= new NameMap();
    this.#overflow.set(item.key, item);
  }

  /** Moves later cells back, so that no free cell lies between an item and its first cell. */
  #free(cell: number): void {
    const cells = this.#cells;
    const mask = cells.length - 1;
    let gap = cell;
    for (let next = (gap + 2) & mask; cells[next] !== FREE; next = (next + 2) & mask) {
      // No later item can belong in the gap. Chosen keys could make this run as long as the part.
      if (((next - gap) & mask) >= 2 * PROBES_MAX) break;
      if (((next - (cells[next]! << 1)) & mask) < ((next - gap) & mask)) continue;
      cells[gap] = cells[next]!;
      cells[gap + 1] = cells[next + 1]!;
      gap = next;
    }
    cells[gap] = FREE;
    this.#used--;
  }

  #resize(length: number): void {
    const cells = this.#cells;
    const items = this.#items;
    const shrinks = length < cells.length;
    this.#cells = new Int32Array(length);
    this.#used = 0;
    if (shrinks) [this.#items, this.#vacant] = [[], NONE];
    for (let cell = 0; cell < cells.length; cell += 2) {
      if (cells[cell] === FREE) continue;
      const position = cells[cell + 1]!;
      this.#place(shrinks ? this.#keep(items[position] as T) : position, cells[cell]!);
    }
  }
}

/** Reading a character costs as much as hashing eight bytes, so a longer key is copied first. */
const READ_BYTES_MAX = 20;
const words = new Int32Array(HASHED_BYTES_MAX / 4 + 1);
const wordBytes = Buffer.from(words.buffer);

function mixed(hash: number, word: number): number {
  const product = Math.imul(hash ^ word, 0x9e3779b1);
  return product ^ (product >>> 15);
}

/** Never `FREE`. Of a long key it takes only the end, where similar names usually differ. */
export function hashOf(key: ByteString): number {
  const { length } = key;
  let hash = length;
  if (length > READ_BYTES_MAX) {
    const from = length > HASHED_BYTES_MAX ? length - 32 : 0;
    const last = (length - from) >> 2;
    words[last] = 0;
    writeByteString(wordBytes, 0, key, from);
    for (let at = 0; at <= last; at++) hash = mixed(hash, words[at]!);
  } else {
    let at = 0;
    for (; at + 1 < length; at += 2)
      hash = mixed(hash, key.charCodeAt(at) ^ (key.charCodeAt(at + 1) << 8));
    if (at < length) hash ^= key.charCodeAt(at);
  }
  hash = Math.imul(hash, 0x85ebca6b);
  return hash ^ (hash >>> 16) || 1;
}
