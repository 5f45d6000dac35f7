import { PREFIX_BYTES } from '../message-stream.ts';

const EMPTY = Buffer.alloc(0);

/**
 * Puts the messages of one call together, from parts as they come. Each stands behind a prefix: one
 * byte whether it is compressed, four for its length.
 */
export class MessageReader {
  /** Not taken yet is what lies between `from` and `to`. */
  #bytes: Buffer = EMPTY;
  #from = 0;
  #to = 0;
  /** Not a view of what was received, which would be held by it. */
  #isOwn = false;

  /** What is there and not taken. */
  get length(): number {
    return this.#to - this.#from;
  }

  /** Of the next message with its prefix, as far as is known. */
  get #nextBytes(): number {
    if (this.length < PREFIX_BYTES) return PREFIX_BYTES;
    return PREFIX_BYTES + this.messageBytes;
  }

  /** What the next message says of its length; 0 while that is not there. */
  get messageBytes(): number {
    return this.length < PREFIX_BYTES ? 0 : this.#bytes.readUInt32BE(this.#from + 1);
  }

  /** What has yet to come of the next message; 0 when it is whole. */
  get missingBytes(): number {
    return Math.max(0, this.#nextBytes - this.length);
  }

  get isCompressed(): boolean {
    return this.#bytes[this.#from] !== 0;
  }

  /** Takes the next message, which is whole. */
  next(): Buffer {
    const end = this.#from + this.#nextBytes;
    const message = this.#bytes.subarray(this.#from + PREFIX_BYTES, end);
    this.#from = end;
    return message;
  }

  /** `part` is kept as a view until `keep`. */
  add(part: Buffer): void {
    if (this.length === 0) {
      this.#bytes = part;
      this.#from = 0;
      this.#to = part.length;
      this.#isOwn = false;
      return;
    }
    const bytes = this.length + part.length;
    if (!this.#isOwn || this.#to + part.length > this.#bytes.length) {
      // Room for the whole message, but not long before its bytes are there. Many that wait need
      // it too: they may come byte by byte.
      const isWhole = this.#nextBytes <= this.length;
      this.#copy(isWhole ? 2 * bytes : Math.max(bytes, Math.min(this.#nextBytes, 2 * bytes)));
    }
    part.copy(this.#bytes, this.#to);
    this.#to += part.length;
  }

  /** What is left stays; gives what that takes. */
  keep(): number {
    if (this.length === 0) this.#bytes = EMPTY;
    else if (!this.#isOwn) this.#copy(this.length);
    return this.#bytes.length;
  }

  drop(): void {
    this.#bytes = EMPTY;
    this.#from = 0;
    this.#to = 0;
  }

  #copy(size: number): void {
    const bytes = Buffer.allocUnsafe(size);
    this.#bytes.copy(bytes, 0, this.#from, this.#to);
    this.#to -= this.#from;
    this.#from = 0;
    this.#bytes = bytes;
    this.#isOwn = true;
  }
}
