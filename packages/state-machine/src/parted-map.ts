import { type ByteString, isLongName, NameMap } from '@lockstep/model';

const PARTS = 256;
/** One more, for keys that are too long to be hashed. */
const LONG_PART = PARTS;
/** So many characters at a key's end choose its part: that is where names differ that are many. */
const CHARACTERS = 16;

type Part<T> = Map<ByteString, T> | NameMap<T>;

/**
 * A Map in parts. One that is full is copied into another of twice the size in one go, which holds
 * everybody up for 100 ms and more where there are a million keys; a part takes its share of that.
 */
export class PartedMap<T> {
  readonly #parts: (Part<T> | undefined)[] = new Array(PARTS + 1).fill(undefined);
  #size = 0;
  /** The key asked for last, and what is there: a command looks at its key several times. */
  #key: ByteString | undefined = undefined;
  #item: T | undefined = undefined;

  get size(): number {
    return this.#size;
  }

  get(key: ByteString): T | undefined {
    if (key !== this.#key) {
      this.#key = key;
      this.#item = this.#parts[partOf(key)]?.get(key);
    }
    return this.#item;
  }

  has(key: ByteString): boolean {
    return this.#parts[partOf(key)]?.has(key) === true;
  }

  set(key: ByteString, item: T): void {
    this.#key = undefined;
    const number = partOf(key);
    let part = this.#parts[number];
    if (part === undefined) {
      part = number === LONG_PART ? new NameMap<T>() : new Map<ByteString, T>();
      this.#parts[number] = part;
    }
    const before = part.size;
    part.set(key, item);
    this.#size += part.size - before;
  }

  delete(key: ByteString): void {
    this.#key = undefined;
    if (this.#parts[partOf(key)]?.delete(key) === true) this.#size--;
  }

  /** In no promised order. */
  *keys(): Generator<ByteString> {
    for (const part of this.#parts) if (part !== undefined) yield* part.keys();
  }

  *values(): Generator<T> {
    for (const part of this.#parts) if (part !== undefined) yield* part.values();
  }
}

function partOf(key: ByteString): number {
  const { length } = key;
  if (isLongName(key)) return LONG_PART;
  let hash = length;
  for (let at = Math.max(0, length - CHARACTERS); at < length; at++) {
    hash = (Math.imul(hash, 31) + key.charCodeAt(at)) | 0;
  }
  return (hash ^ (hash >>> 6) ^ (hash >>> 12)) & (PARTS - 1);
}
