import { type ByteString, isLongName, NameMap } from '@lockstep/model';

const PARTS = 256;
/** An extra part for keys that are too long to hash. */
const LONG_PART = PARTS;
/** The last characters of a key select its part, because similar names usually differ there. */
const CHARACTERS = 16;

type Part<T> = Map<ByteString, T> | NameMap<T>;

/**
 * A Map split into parts. A full Map rehashes all entries at once, which stalls the member for 100
 * ms or more at a million keys. Each part rehashes only its own share.
 */
export class PartedMap<T> {
  readonly #parts: (Part<T> | undefined)[] = new Array(PARTS + 1).fill(undefined);
  #size = 0;
  /** Caches the last lookup, because a command reads its key several times. */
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
