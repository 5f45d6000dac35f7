import { BufferView } from '@lockstep/model';
import { readUint32 } from '../../http2/protocol.ts';
import { PREFIX_BYTES } from '../message-stream.ts';

const EMPTY = Buffer.alloc(0);

/**
 * Reassembles the messages of one call. Each has a five-byte prefix: a compression flag and the
 * length.
 */
export class MessageReader {
  /** The unread bytes lie between `#from` and `#to`. */
  #bytes: Buffer = EMPTY;
  #from = 0;
  #to = 0;
  /** `#bytes` is a copy. A view would retain the whole received chunk. */
  #isOwn = false;

  get length(): number {
    return this.#to - this.#from;
  }

  /** The size of the next message with its prefix, as far as it is known. */
  get #nextBytes(): number {
    if (this.length < PREFIX_BYTES) return PREFIX_BYTES;
    return PREFIX_BYTES + this.messageBytes;
  }

  /** The declared length of the next message, or 0 until its prefix has arrived. */
  get messageBytes(): number {
    return this.length < PREFIX_BYTES ? 0 : readUint32(this.#bytes, this.#from + 1);
  }

  get missingBytes(): number {
    return Math.max(0, this.#nextBytes - this.length);
  }

  get isCompressed(): boolean {
    return this.#bytes[this.#from] !== 0;
  }

  /** The next message must be complete. */
  next(): Buffer {
    const start = this.#from + PREFIX_BYTES;
    const { messageBytes } = this;
    this.#from = start + messageBytes;
    return new BufferView(this.#bytes.buffer, this.#bytes.byteOffset + start, messageBytes);
  }

  /** Adds a part of `chunk`, which is retained until `keep`. */
  add(chunk: Buffer, from = 0, to = chunk.length): void {
    if (this.length === 0) {
      this.#bytes = chunk;
      this.#from = from;
      this.#to = to;
      this.#isOwn = false;
      return;
    }
    const bytes = this.length + to - from;
    if (!this.#isOwn || this.#from + bytes > this.#bytes.length) {
      // Grow by doubling, so that a declared length reserves no memory before its bytes arrive, and
      // messages that arrive byte by byte are not copied each time.
      const isWhole = this.#nextBytes <= this.length;
      this.#copy(isWhole ? 2 * bytes : Math.max(bytes, Math.min(this.#nextBytes, 2 * bytes)));
    }
    this.#to += chunk.copy(this.#bytes, this.#to, from, to);
  }

  /** Copies unread bytes out of the received chunk. Returns the memory that they take. */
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
