import { asBuffer, BufferView } from './buffer-view.ts';
import { type ByteString, readByteString, writeByteString } from './bytes.ts';

/** Up to this size, a loop copies faster than creating a view. */
const LOOP_BYTES_MAX = 20;
/** Buffer's own reading of a bigint allocates five of them, and that of a double one. */
const EIGHT_BYTES = new Uint8Array(8);
const EIGHT = new DataView(EIGHT_BYTES.buffer);

/**
 * Writes Lockstep's binary formats. Little-endian, except `u64be` for keys that must sort. Bytes
 * returned by `take` or `cut` are never overwritten.
 */
export class BinaryWriter {
  readonly #sizeBytes: number;
  /** Three views of the same bytes. */
  #buffer: Buffer = NO_BUFFER;
  #memory: ArrayBufferLike = NO_MEMORY;
  #numbers: DataView = NO_NUMBERS;
  /** Bytes before this offset were given away by `cut`. */
  #start = 0;
  #end = 0;

  constructor(sizeBytes = 256) {
    this.#sizeBytes = sizeBytes;
    this.#use(Buffer.allocUnsafeSlow(sizeBytes));
  }

  #use(buffer: Buffer): void {
    this.#buffer = buffer;
    this.#memory = buffer.buffer;
    this.#numbers = new DataView(this.#memory);
  }

  get length(): number {
    return this.#end - this.#start;
  }

  /** May replace the buffer, so call it before reading `#buffer`. */
  #reserve(count: number): number {
    if (this.#end + count > this.#buffer.length) this.#grow(count);
    const at = this.#end;
    this.#end = at + count;
    return at;
  }

  #grow(count: number): void {
    const { length } = this;
    // Leave room for a few fields after a large value.
    const next = Buffer.allocUnsafeSlow(Math.max(2 * length + count + 256, this.#sizeBytes));
    this.#buffer.copy(next, 0, this.#start, this.#end);
    this.#use(next);
    this.#start = 0;
    this.#end = length;
  }

  /** Drops what was written. A shared writer needs that, in case its last user threw. */
  reset(): this {
    this.#end = this.#start;
    return this;
  }

  u8(value: number): this {
    const at = this.#reserve(1);
    this.#buffer[at] = value;
    return this;
  }

  u16(value: number): this {
    const at = this.#reserve(2);
    this.#buffer.writeUInt16LE(value, at);
    return this;
  }

  u32(value: number): this {
    const at = this.#reserve(4);
    // Buffer's method is slower, but refuses a value that is out of range.
    if (value >>> 0 === value) this.#numbers.setUint32(at, value, true);
    else this.#buffer.writeUInt32LE(value, at);
    return this;
  }

  /** Overwrites a `u32` that was written at this `length`. */
  setU32(offset: number, value: number): void {
    this.#numbers.setUint32(this.#start + offset, value, true);
  }

  f64(value: number): this {
    const at = this.#reserve(8);
    this.#numbers.setFloat64(at, value, true);
    return this;
  }

  i64(value: bigint): this {
    const at = this.#reserve(8);
    this.#numbers.setBigInt64(at, value, true);
    return this;
  }

  /** A non-negative safe integer in 8 big-endian bytes: byte order is numeric order. */
  u64be(value: number): this {
    const at = this.#reserve(8);
    this.#buffer.writeUInt32BE(Math.floor(value / 4294967296), at);
    this.#buffer.writeUInt32BE(value % 4294967296, at + 4);
    return this;
  }

  /** A non-negative safe integer in 1–8 bytes, 7 bits each, least significant first. */
  varint(value: number): this {
    return value >= 128 ? this.#longVarint(value) : this.u8(value);
  }

  #longVarint(value: number): this {
    if (value === Number.POSITIVE_INFINITY) throw new RangeError('a varint must be finite');
    let count = 2;
    for (let limit = 16_384; value / limit >= 1; limit *= 128) count++;
    let at = this.#reserve(count);
    const buffer = this.#buffer;
    let rest = value;
    // `|` drops the fraction, and gives the right low bits even above 2^32.
    for (; --count > 0; rest /= 128) buffer[at++] = rest | 128;
    buffer[at] = rest;
    return this;
  }

  /** Raw bytes, no length before them. Copies. */
  raw(bytes: Uint8Array): this {
    if (bytes.length === 0) return this;
    const at = this.#reserve(bytes.length);
    this.#buffer.set(bytes, at);
    return this;
  }

  /** Length-prefixed bytes. Copies. */
  bytes(bytes: Uint8Array): this {
    return this.varint(bytes.length).raw(bytes);
  }

  /** Like `bytes`, for the range from `start` to `end`. */
  range(bytes: Uint8Array, start: number, end: number): this {
    const count = end - start;
    if (count > LOOP_BYTES_MAX) return this.bytes(bytes.subarray(start, end));
    const at = this.varint(count).#reserve(count);
    const buffer = this.#buffer;
    for (let i = 0; i < count; i++) buffer[at + i] = bytes[start + i]!;
    return this;
  }

  /** Length-prefixed byte string. */
  byteString(text: ByteString): this {
    this.varint(text.length);
    const at = this.#reserve(text.length);
    writeByteString(this.#buffer, at, text);
    return this;
  }

  /** The bytes written so far; the caller owns them, the writer starts with a new buffer. */
  take(): Uint8Array {
    const taken = this.view();
    // Allocate the next buffer lazily: most writers are used once.
    this.#buffer = NO_BUFFER;
    this.#memory = NO_MEMORY;
    this.#numbers = NO_NUMBERS;
    this.#start = 0;
    this.#end = 0;
    return taken;
  }

  /** The bytes written so far, valid until the next write. */
  peek(): Uint8Array {
    return new BufferView(this.#memory, this.#start, this.length);
  }

  /** Like `peek`, and empties the writer. */
  view(): Uint8Array {
    const written = this.peek();
    this.#end = this.#start;
    return written;
  }

  /** An exact copy of the bytes written so far; the writer is emptied and keeps its buffer. */
  copy(): Uint8Array {
    const copy = Buffer.allocUnsafeSlow(this.length);
    copy.set(this.view());
    return copy;
  }

  /**
   * Gives the bytes written so far to the caller without copying, and continues after them. They
   * keep the whole buffer alive, so use this only for short-lived data.
   */
  cut(): Uint8Array {
    if (this.#buffer.length > this.#sizeBytes) return this.take();
    const written = new BufferView(this.#memory, this.#start, this.length);
    this.#start = this.#end;
    return written;
  }
}

const NO_BUFFER = Buffer.alloc(0);
const NO_MEMORY = NO_BUFFER.buffer;
const NO_NUMBERS = new DataView(NO_MEMORY);

/** Malformed input met by a BinaryReader: truncated or out of range. */
export class BinaryFormatError extends Error {
  override name = 'BinaryFormatError';
}

/**
 * Well-formed data of an unknown version, kind or flag, written by a newer release. The member must
 * stop. It is not damage, so nothing may be set aside.
 */
export class UnknownFormatError extends Error {
  override name = 'UnknownFormatError';
}

/** Reads what BinaryWriter wrote. Throws BinaryFormatError past the end. */
export class BinaryReader {
  #buffer: Buffer;
  #at: number;
  #end: number;
  #memory: ArrayBufferLike | undefined = undefined;

  constructor(bytes: Uint8Array, start = 0, end = bytes.length) {
    this.#buffer = asBuffer(bytes);
    this.#at = start;
    this.#end = Math.min(end, bytes.length);
  }

  /** Starts again with other bytes. */
  restart(bytes: Uint8Array): this {
    this.#buffer = asBuffer(bytes);
    this.#at = 0;
    this.#end = bytes.length;
    this.#memory = undefined;
    return this;
  }

  get position(): number {
    return this.#at;
  }

  get remaining(): number {
    return this.#end - this.#at;
  }

  #advance(count: number): number {
    const at = this.#at;
    if (at + count > this.#end) throw this.#cutShort(count);
    this.#at = at + count;
    return at;
  }

  #cutShort(count: number): Error {
    return new BinaryFormatError(`needs ${count} bytes at ${this.#at}, has ${this.remaining}`);
  }

  u8(): number {
    return this.#buffer[this.#advance(1)]!;
  }

  u16(): number {
    return this.#buffer.readUInt16LE(this.#advance(2));
  }

  u32(): number {
    return this.#buffer.readUInt32LE(this.#advance(4));
  }

  f64(): number {
    return this.#next8().getFloat64(0, true);
  }

  i64(): bigint {
    return this.#next8().getBigInt64(0, true);
  }

  #next8(): DataView {
    const at = this.#advance(8);
    const buffer = this.#buffer;
    for (let i = 0; i < 8; i++) EIGHT_BYTES[i] = buffer[at + i]!;
    return EIGHT;
  }

  u64be(): number {
    const at = this.#advance(8);
    const value = this.#buffer.readUInt32BE(at) * 4294967296 + this.#buffer.readUInt32BE(at + 4);
    if (!Number.isSafeInteger(value)) throw new BinaryFormatError(`unsafe integer at ${at}`);
    return value;
  }

  varint(): number {
    const byte = this.u8();
    return byte < 128 ? byte : this.#longVarint(byte & 127, Number.MAX_SAFE_INTEGER);
  }

  /** A varint that may also be 2^53, where adding 1 no longer changes a number. */
  counter(): number {
    const byte = this.u8();
    return byte < 128 ? byte : this.#longVarint(byte & 127, 2 ** 53);
  }

  #longVarint(low: number, max: number): number {
    let value = low;
    let scale = 128;
    for (;;) {
      const byte = this.u8();
      value += (byte & 127) * scale;
      if (byte < 128) break;
      scale *= 128;
      if (scale > 2 ** 49) throw new BinaryFormatError(`varint too long at ${this.#at}`);
    }
    if (value > max) throw new BinaryFormatError(`unsafe varint at ${this.#at}`);
    return value;
  }

  /** The next byte, without reading it; undefined at the end. */
  peek(): number | undefined {
    return this.#at < this.#end ? this.#buffer[this.#at] : undefined;
  }

  skip(count: number): void {
    this.#advance(count);
  }

  /** A view of the next bytes: valid as long as the input is. Copy what is kept. */
  raw(count: number): Uint8Array {
    if (count === 0) return NO_BUFFER;
    const at = this.#advance(count);
    this.#memory ??= this.#buffer.buffer;
    return new BufferView(this.#memory, this.#buffer.byteOffset + at, count);
  }

  /** Length-prefixed bytes as a view. */
  bytes(): Uint8Array {
    return this.raw(this.varint());
  }

  /** Like `bytes`, as a reader. That costs much less than a view. */
  part(): BinaryReader {
    const count = this.varint();
    const at = this.#advance(count);
    return new BinaryReader(this.#buffer, at, at + count);
  }

  byteString(): ByteString {
    return this.text(this.varint());
  }

  /** The next bytes as a byte string. Copies. */
  text(count: number): ByteString {
    const at = this.#advance(count);
    // Decode directly: an intermediate view would cost more than the string.
    return readByteString(this.#buffer, at, at + count);
  }

  /** Everything that is left, as a view. */
  rest(): Uint8Array {
    return this.raw(this.remaining);
  }
}

/** Refuses bytes after the value: they could be a restriction that a newer version added. */
export const whole =
  <T>(read: (reader: BinaryReader) => T) =>
  (reader: BinaryReader): T => {
    const value = read(reader);
    if (reader.remaining === 0) return value;
    throw new UnknownFormatError(`${reader.remaining} bytes after a value or command are unknown`);
  };
