import type { ByteString } from './bytes.ts';

/** V8 hashes longer strings by length alone, so all such keys of one length collide in a Map. */
const HASHED_BYTES_MAX = 16_383;

/** A part of long names that is short enough to be hashed, and the parts that follow it. */
interface Piece {
  /** The name that ends with this piece. */
  name?: ByteString | undefined;
  next?: Map<ByteString, Piece>;
}

const NOWHERE: Piece = {};

export const isLongName = (name: ByteString): boolean => name.length > HASHED_BYTES_MAX;

/**
 * An insertion-ordered Map for names that clients choose. Long names are looked up piece by piece,
 * so that a client cannot slow lookups with many names of the same length.
 */
export class NameMap<T> {
  /** A long name is keyed by its last piece. */
  readonly #items = new Map<ByteString | Piece, T>();
  #root: Piece = {};

  get size(): number {
    return this.#items.size;
  }

  get(name: ByteString): T | undefined {
    // Even an empty Map hashes the name.
    if (this.#items.size === 0) return undefined;
    return this.#items.get(isLongName(name) ? this.#find(name) : name);
  }

  has(name: ByteString): boolean {
    return this.#items.has(isLongName(name) ? this.#find(name) : name);
  }

  set(name: ByteString, item: T): this {
    this.#items.set(isLongName(name) ? this.#make(name) : name, item);
    return this;
  }

  delete(name: ByteString): boolean {
    return this.#items.delete(isLongName(name) ? unlink(this.#root, cut(name), 0) : name);
  }

  clear(): void {
    this.#items.clear();
    this.#root = {};
  }

  /** No name may be added during the iteration. */
  [Symbol.iterator](): Iterator<readonly [ByteString, T]> {
    if (this.#root.next?.size) return this.map((name, item) => [name, item] as const).values();
    return (this.#items as Map<ByteString, T>).entries();
  }

  *keys(): Generator<ByteString> {
    for (const key of this.#items.keys()) yield nameOf(key);
  }

  values(): Iterable<T> {
    return this.#items.values();
  }

  map<R>(make: (name: ByteString, item: T) => R): R[] {
    const made: R[] = [];
    for (const [key, item] of this.#items) made.push(make(nameOf(key), item));
    return made;
  }

  #find(name: ByteString): Piece {
    let piece = this.#root;
    for (const text of cut(name)) piece = piece.next?.get(text) ?? NOWHERE;
    return piece;
  }

  #make(name: ByteString): Piece {
    let piece = this.#root;
    for (const text of cut(name)) {
      piece.next ??= new Map();
      if (!piece.next.has(text)) piece.next.set(text, {});
      piece = piece.next.get(text)!;
    }
    piece.name ??= name;
    return piece;
  }
}

/** Removes duplicates, keeping each name's first occurrence. */
export function distinctNames(names: readonly ByteString[]): ByteString[] {
  if (names.length < 2) return names.slice();
  const seen = new NameMap<true>();
  for (const name of names) seen.set(name, true);
  return seen.map((name) => name);
}

const nameOf = (key: ByteString | Piece): ByteString => (typeof key === 'string' ? key : key.name!);

/** A name is usually looked up several times in a row, and its cached pieces keep their hashes. */
let recent = { name: '', texts: [] as readonly ByteString[] };

function cut(name: ByteString): readonly ByteString[] {
  if (name === recent.name) return recent.texts;
  const texts: ByteString[] = [];
  for (let at = 0; at < name.length; at += HASHED_BYTES_MAX) {
    texts.push(name.slice(at, at + HASHED_BYTES_MAX));
  }
  recent = { name, texts };
  return texts;
}

/** Returns a name's last piece, and drops the pieces that no other name needs. */
function unlink(piece: Piece, texts: readonly ByteString[], at: number): Piece {
  const text = texts[at];
  if (text === undefined) {
    piece.name = undefined;
    return piece;
  }
  const follower = piece.next?.get(text);
  if (follower === undefined) return NOWHERE;
  const last = unlink(follower, texts, at + 1);
  if (follower.name === undefined && !follower.next?.size) piece.next!.delete(text);
  return last;
}
