import type { ByteString } from '@lockstep/model';

const { imul } = Math;

/** Rows are copied here, because reading a word costs less than reading its four bytes. */
const block = new Uint8Array(16_384);
const blockWords = new DataView(block.buffer);

/**
 * Hashes one checkpoint row into two 32-bit lanes. The lanes use different functions, so a
 * collision in one is unlikely in the other. The state hash is the sum of all rows' lanes, so it
 * does not depend on order and a change costs one hash.
 *
 * Lane `a` follows the block step of MurmurHash3, and lane `b` that of xxHash32. Both are written
 * from the published algorithms. Results stay in the fields, to avoid an allocation per row.
 */
export class StateHasher {
  a = 0;
  b = 0;

  start(table: number): this {
    this.a = imul(table + 0x2545f491, 0x9e3779b1) | 0;
    this.b = imul(table ^ 0x5bd1e995, 0x85ebca77) | 0;
    return this;
  }

  text(key: ByteString): this {
    let { a, b } = this;
    for (let i = 0; i < key.length; i++) {
      const byte = key.charCodeAt(i);
      a = imul(a ^ byte, 0x01000193);
      b = imul(b + byte, 0xc2b2ae3d);
      b = (b << 13) | (b >>> 19);
    }
    this.a = a ^ key.length;
    this.b = b;
    return this;
  }

  /** Adds the words between two offsets of `block`. */
  #words(from: number, to: number): void {
    let { a, b } = this;
    for (let i = from; i < to; i += 4) {
      const word = blockWords.getInt32(i, true);
      let mixed = imul(word, 0xcc9e2d51);
      mixed = imul((mixed << 15) | (mixed >>> 17), 0x1b873593);
      a ^= mixed;
      a = (imul((a << 13) | (a >>> 19), 5) + 0xe6546b64) | 0;
      b = (b + imul(word, 0x85ebca77)) | 0;
      b = imul((b << 13) | (b >>> 19), 0x9e3779b1);
    }
    this.a = a;
    this.b = b;
  }

  /** Adds the bytes from an offset, a multiple of 4, to the end and finishes both lanes. */
  finish(bytes: Uint8Array, from: number): this {
    const whole = bytes.length & ~3;
    for (let at = 0; at < whole; at += block.length) {
      block.set(bytes.length > block.length ? bytes.subarray(at, at + block.length) : bytes);
      this.#words(Math.max(0, from - at), Math.min(block.length, whole - at));
    }
    let { a, b } = this;
    for (let i = whole; i < bytes.length; i++) {
      a = imul(a ^ bytes[i]!, 0x01000193);
      b = (b + imul(bytes[i]!, 0x165667b1)) | 0;
      b = imul((b << 11) | (b >>> 21), 0x9e3779b1);
    }
    const length = bytes.length - from;
    a ^= length;
    a = imul(a ^ (a >>> 16), 0x85ebca6b);
    a = imul(a ^ (a >>> 13), 0xc2b2ae35);
    this.a = (a ^ (a >>> 16)) | 0;
    b = (b + length) | 0;
    b = imul(b ^ (b >>> 15), 0x85ebca77);
    b = imul(b ^ (b >>> 13), 0xc2b2ae3d);
    this.b = (b ^ (b >>> 16)) | 0;
    return this;
  }
}

export interface Lanes {
  readonly a: number;
  readonly b: number;
}

/**
 * A row that keeps its hash, so that a change needs to hash only the new value. There may be
 * millions, so the same two fields also say that a row has no hash.
 */
export interface Hashed {
  /** Undefined if the row is not stored. While it waits to be written, `b` is its position. */
  a: number | 'waits-new' | 'waits-stored' | undefined;
  b: number;
}

export class HashSum {
  a = 0;
  b = 0;

  add({ a, b }: Lanes): void {
    this.a = (this.a + a) | 0;
    this.b = (this.b + b) | 0;
  }

  /** Gives a hash to a row that has none. */
  put(row: Hashed, hash: Lanes): void {
    row.a = hash.a;
    row.b = hash.b;
    this.add(hash);
  }

  /** Takes the row's hash away, if it has one. */
  remove(row: Hashed): void {
    const { a, b } = row;
    row.a = undefined;
    if (typeof a !== 'number') return;
    this.a = (this.a - a) | 0;
    this.b = (this.b - b) | 0;
  }
}

export function hashText(a: number, b: number): string {
  const lane = (value: number): string => (value >>> 0).toString(16).padStart(8, '0');
  return lane(a) + lane(b);
}
