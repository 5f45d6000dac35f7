import { BufferView, type ByteString, readByteString, writeByteString } from '@lockstep/model';

/** A request record that ends early or declares an impossible length: answered with -5. */
export class JuteError extends Error {
  override name = 'JuteError';
}

const TWO_32 = 4294967296;
const NO_BYTES = Buffer.alloc(0);

/**
 * Sequential reader of jute, ZooKeeper's encoding: big-endian, no tags, no padding, -1 as the
 * length of null. Strings come as byte strings, buffers as views on the input. Throws JuteError.
 */
export class JuteReader {
  readonly #buffer: Buffer;
  readonly #end: number;
  #at: number;

  constructor(bytes: Buffer, start = 0, end = bytes.length) {
    this.#buffer = bytes;
    this.#end = end;
    this.#at = start;
  }

  get remaining(): number {
    return this.#end - this.#at;
  }

  #advance(count: number): number {
    const at = this.#at;
    if (at + count > this.#end) throw new JuteError(`record ends at byte ${at}`);
    this.#at = at + count;
    return at;
  }

  bool(): boolean {
    return this.#buffer[this.#advance(1)] !== 0;
  }

  int(): number {
    const at = this.#advance(4);
    const bytes = this.#buffer;
    return (bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!;
  }

  /** A long whose exact value beyond 2^53 does not matter (zxid, TTL). */
  long(): number {
    const at = this.#advance(8);
    return this.#buffer.readInt32BE(at) * TWO_32 + this.#buffer.readUInt32BE(at + 4);
  }

  /** A long that is an identifier. */
  id(): bigint {
    return this.#buffer.readBigInt64BE(this.#advance(8));
  }

  buffer(): Uint8Array | null {
    const at = this.#field();
    if (at === -1) return null;
    return at === this.#at ? NO_BYTES : this.#buffer.subarray(at, this.#at);
  }

  /** Everything that is left, as a view. */
  rest(): Buffer {
    return this.#buffer.subarray(this.#advance(this.remaining), this.#end);
  }

  /** A string as its UTF-8 bytes: paths are compared and stored as they came. */
  string(): ByteString | null {
    const at = this.#field();
    return at === -1 ? null : readByteString(this.#buffer, at, this.#at);
  }

  /** Skips a length-prefixed field. Returns the offset of its bytes, or -1 for null. */
  #field(): number {
    const length = this.int();
    if (length < -1) throw new JuteError(`length ${length}`);
    return length === -1 ? -1 : this.#advance(length);
  }

  /** Number of elements of a vector; -1 for null. Each element takes a byte at least. */
  count(): number {
    const count = this.int();
    if (count < -1 || count > this.remaining) throw new JuteError(`vector of ${count}`);
    return count;
  }

  /** Any negative count is an empty list, as in ZooKeeper. */
  strings(): ByteString[] {
    const list: ByteString[] = [];
    for (let left = this.int(); left > 0; left--) list.push(this.string() ?? '');
    return list;
  }
}

/** Most frames fit in the first chunk. Later chunks double the total, up to the maximum size. */
const CHUNK_BYTES = 1024;
const CHUNK_BYTES_MAX = 64 * 1024;
/** Values from this size on are sent by reference: copying them would cost more than a chunk. */
const REFERENCE_BYTES_MIN = 2048;
/** Room for the stat that follows a long field. */
const TAIL_BYTES = 128;
const LENGTH_GAP = '\0\0\0\0';
/** Splits an id without BigInt arithmetic, which is slow. */
const ID_BYTES = new DataView(new ArrayBuffer(8));

function setInt(bytes: Buffer, at: number, value: number): void {
  bytes[at] = value >> 24;
  bytes[at + 1] = value >> 16;
  bytes[at + 2] = value >> 8;
  bytes[at + 3] = value;
}

/**
 * Writer of length-prefixed jute frames into a list of chunks. A frame's length is filled in
 * afterwards, and large values need no copy.
 */
export class FrameWriter {
  /** The chunks before the open one, which is `#buffer` from `#start` to `#at`. */
  #chunks: Uint8Array[] | undefined;
  #buffer: Buffer = NO_BYTES;
  #memory: ArrayBufferLike | undefined;
  #start = 0;
  #at = 0;
  #flushed = 0;
  /** Where the open frame's length belongs, and the writer's `length` after that field. */
  #frameBuffer: Buffer | undefined;
  #frameAt = 0;
  #frameFrom = 0;

  /** Bytes written and not yet taken. */
  get length(): number {
    return this.#flushed + this.#at - this.#start;
  }

  #reserve(count: number): number {
    if (this.#at + count > this.#buffer.length) this.#grow(count);
    const at = this.#at;
    this.#at = at + count;
    return at;
  }

  #grow(count: number): void {
    // A short chunk moves to the next buffer: a socket sends one chunk far faster than two.
    if (this.#at - this.#start > CHUNK_BYTES) this.#closeChunk();
    const moved = this.#at - this.#start;
    const usual = Math.min(Math.max(CHUNK_BYTES, this.#flushed), CHUNK_BYTES_MAX);
    const next = Buffer.allocUnsafe(Math.max(usual, moved + count + TAIL_BYTES));
    this.#buffer.copy(next, 0, this.#start, this.#at);
    if (this.#frameBuffer === this.#buffer && this.#frameAt >= this.#start) {
      this.#frameBuffer = next;
      this.#frameAt -= this.#start;
    }
    this.#buffer = next;
    this.#memory = next.buffer;
    this.#start = 0;
    this.#at = moved;
  }

  #closeChunk(): void {
    if (this.#at === this.#start) return;
    const offset = this.#buffer.byteOffset + this.#start;
    this.#addChunk(new BufferView(this.#memory!, offset, this.#at - this.#start));
    this.#start = this.#at;
  }

  #addChunk(chunk: Uint8Array): void {
    if (this.#chunks === undefined) this.#chunks = [chunk];
    else this.#chunks.push(chunk);
    this.#flushed += chunk.length;
  }

  begin(): this {
    this.#frameAt = this.#reserve(4);
    this.#frameBuffer = this.#buffer;
    this.#frameFrom = this.length;
    return this;
  }

  end(): void {
    this.#frameBuffer?.writeInt32BE(this.length - this.#frameFrom, this.#frameAt);
    this.#frameBuffer = undefined;
  }

  bool(value: boolean): this {
    const at = this.#reserve(1);
    this.#buffer[at] = value ? 1 : 0;
    return this;
  }

  int(value: number): this {
    const at = this.#reserve(4);
    this.#buffer.writeInt32BE(value, at);
    return this;
  }

  /** A safe integer, negative ones too. */
  long(value: number): this {
    const at = this.#reserve(8);
    const high = Math.floor(value / TWO_32);
    this.#buffer.writeInt32BE(high, at);
    setInt(this.#buffer, at + 4, value | 0);
    return this;
  }

  id(value: bigint): this {
    // Most owners are 0, and this test is far faster than converting a bigint.
    if (value === 0n) return this.int(0).int(0);
    if (BigInt.asIntN(64, value) !== value) throw new RangeError(`${value} does not fit a long`);
    const at = this.#reserve(8);
    ID_BYTES.setBigInt64(0, value);
    setInt(this.#buffer, at, ID_BYTES.getInt32(0));
    setInt(this.#buffer, at + 4, ID_BYTES.getInt32(4));
    return this;
  }

  /** Large values are kept by reference and must never change. */
  buffer(value: Uint8Array | null): this {
    if (value === null) return this.int(-1);
    this.int(value.length);
    if (value.length >= REFERENCE_BYTES_MIN) {
      this.#closeChunk();
      this.#addChunk(value);
      return this;
    }
    const at = this.#reserve(value.length);
    this.#buffer.set(value, at);
    return this;
  }

  /** Skips the first `from` bytes of `value`. */
  string(value: ByteString | null, from = 0): this {
    if (value === null) return this.int(-1);
    const length = value.length - from;
    const at = this.#reserve(4 + length);
    setInt(this.#buffer, at, length);
    writeByteString(this.#buffer, at + 4, value, from);
    return this;
  }

  strings(values: readonly ByteString[], from = 0): this {
    this.int(values.length);
    let bytes = 0;
    for (const value of values) bytes += 4 + value.length - from;
    if (values.length < 2 || bytes > CHUNK_BYTES_MAX) {
      for (const value of values) this.string(value, from);
      return this;
    }
    // Each copy into a buffer is a call of native code, so the strings are joined first.
    let joined = '';
    for (const value of values) joined += LENGTH_GAP + value.slice(from);
    let at = this.#reserve(bytes);
    const buffer = this.#buffer;
    writeByteString(buffer, at, joined);
    for (const { length } of values) {
      setInt(buffer, at, length - from);
      at += 4 + length - from;
    }
    return this;
  }

  /** Returns the written chunks in order and resets the writer. The caller owns them. */
  take(): Uint8Array[] {
    this.#closeChunk();
    const chunks = this.#chunks ?? [];
    this.#chunks = undefined;
    this.#flushed = 0;
    // Reuse the rest of a small buffer. Drop a large one, or an idle connection would retain it.
    if (this.#buffer.length > CHUNK_BYTES) {
      this.#buffer = NO_BYTES;
      this.#memory = undefined;
      this.#start = 0;
      this.#at = 0;
    }
    return chunks;
  }
}
