// The client's side of jute, ZooKeeper's encoding, for the simulator, the tests and the benchmarks.
// It shares no code with the server, because a fault in a shared codec would cancel out.

/** A record's bytes, or a function that writes them. */
export type Body = Buffer | ((writer: BodyWriter) => void);

export class BodyWriter {
  readonly #parts: Uint8Array[] = [];

  append(body: Body): this {
    if (typeof body === 'function') body(this);
    else this.#parts.push(body);
    return this;
  }

  bool(value: boolean): this {
    return this.append(Buffer.from([value ? 1 : 0]));
  }

  int(value: number): this {
    const bytes = Buffer.allocUnsafe(4);
    bytes.writeInt32BE(value);
    return this.append(bytes);
  }

  long(value: number | bigint): this {
    const bytes = Buffer.allocUnsafe(8);
    bytes.writeBigInt64BE(BigInt(value));
    return this.append(bytes);
  }

  buffer(value: Uint8Array | null): this {
    this.int(value?.length ?? -1);
    if (value !== null) this.#parts.push(value);
    return this;
  }

  string(value: string | null): this {
    return this.buffer(value === null ? null : Buffer.from(value));
  }

  strings(values: readonly string[]): this {
    this.int(values.length);
    for (const value of values) this.string(value);
    return this;
  }

  bytes(): Buffer {
    return Buffer.concat(this.#parts);
  }

  /** The bytes after their length. */
  frame(): Buffer {
    const frame = Buffer.concat([Buffer.alloc(4), ...this.#parts]);
    frame.writeInt32BE(frame.length - 4);
    return frame;
  }
}

/** Throws if the record ends early. */
export class BodyReader {
  readonly #bytes: Buffer;
  #at = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  get remaining(): number {
    return this.#bytes.length - this.#at;
  }

  /** Returns the position of the first skipped byte. */
  skip(length: number): number {
    if (length < 0 || length > this.remaining) throw new Error(`no ${length} bytes at ${this.#at}`);
    this.#at += length;
    return this.#at - length;
  }

  bool(): boolean {
    return this.#bytes[this.skip(1)] !== 0;
  }

  int(): number {
    return this.#bytes.readInt32BE(this.skip(4));
  }

  long(): bigint {
    return this.#bytes.readBigInt64BE(this.skip(8));
  }

  buffer(): Buffer | null {
    const length = this.int();
    return length === -1 ? null : this.#bytes.subarray(this.skip(length), this.#at);
  }

  string(): string | null {
    return this.buffer()?.toString() ?? null;
  }

  /** Like `string`, but null is empty. */
  text(): string {
    return this.string() ?? '';
  }

  strings(): string[] {
    return Array.from({ length: this.int() }, () => this.text());
  }
}

const FRAME_BYTES_MAX = 64 * 1024 * 1024;

/** Cuts a stream into length-prefixed frames. */
export class FrameSplitter {
  #chunks: Buffer[] = [];
  #length = 0;

  push(chunk: Buffer): void {
    this.#chunks.push(chunk);
    this.#length += chunk.length;
  }

  /** Takes the payloads of the complete frames. Throws at an impossible length. */
  *take(): Generator<Buffer> {
    while (this.#length >= 4) {
      const end = 4 + this.#first(4).readUInt32BE(0);
      if (end > FRAME_BYTES_MAX) throw new Error(`a frame of ${end} bytes`);
      if (end > this.#length) return;
      const bytes = this.#first(end);
      this.#chunks[0] = bytes.subarray(end);
      this.#length -= end;
      yield bytes.subarray(4, end);
    }
  }

  /** The first chunk, joined with the others if it is shorter than `length`. */
  #first(length: number): Buffer {
    if (this.#chunks[0]!.length < length) this.#chunks = [Buffer.concat(this.#chunks)];
    return this.#chunks[0]!;
  }
}
