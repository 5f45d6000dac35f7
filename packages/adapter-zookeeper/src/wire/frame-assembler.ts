import { JuteReader } from './jute.ts';

const EMPTY = Buffer.alloc(0);
/** A shorter chunk is copied at once, since keeping it would cost more than its bytes. */
const PART_BYTES_MIN = 1024;

export type Frame = Buffer | 'incomplete' | 'oversized';

/**
 * Splits a byte stream into frames. Only a frame that spans chunks is copied, and large chunks only
 * when it is taken. The buffer for it doubles, so the cost stays linear with many small chunks.
 */
export class FrameAssembler {
  readonly #frameBytesMax: number;
  #buffer: Buffer = EMPTY;
  #start = 0;
  #end = 0;
  /** The chunks that follow the buffer. */
  readonly #parts: Buffer[] = [];
  #partsBytes = 0;

  constructor(frameBytesMax: number) {
    this.#frameBytesMax = frameBytesMax;
  }

  /** Bytes received and not yet taken. */
  get length(): number {
    return this.#end - this.#start + this.#partsBytes;
  }

  /** Takes ownership of the chunk. Frames returned earlier become invalid. */
  push(chunk: Buffer): void {
    if (this.length === 0) {
      this.#adopt(chunk, chunk.length);
      return;
    }
    this.#parts.push(chunk);
    this.#partsBytes += chunk.length;
    if (chunk.length < PART_BYTES_MIN) this.#join(this.length);
  }

  /** The next bytes without taking them; undefined while there are fewer. */
  peek(count: number): Buffer | undefined {
    if (this.length < count) return undefined;
    this.#join(count);
    return this.#buffer.subarray(this.#start, this.#start + count);
  }

  /** The payload of the next frame as a view that is valid until the next `push`. */
  next(): Frame {
    const reader = this.nextReader();
    return typeof reader === 'string' ? reader : reader.rest();
  }

  /** Like `next`, without the cost of a view. */
  nextReader(): JuteReader | Exclude<Frame, Buffer> {
    if (this.length < 4) return 'incomplete';
    this.#join(4);
    const length = this.#buffer.readInt32BE(this.#start);
    if (length < 0 || length > this.#frameBytesMax) return 'oversized';
    if (4 + length > this.length) return 'incomplete';
    this.#join(4 + length);
    const at = this.#start + 4;
    this.#start = at + length;
    const frame = new JuteReader(this.#buffer, at, this.#start);
    if (this.#start === this.#end) this.#adopt(EMPTY, 0);
    return frame;
  }

  clear(): void {
    this.#adopt(EMPTY, 0);
    this.#parts.length = 0;
    this.#partsBytes = 0;
  }

  #adopt(buffer: Buffer, end: number): void {
    this.#buffer = buffer;
    this.#start = 0;
    this.#end = end;
  }

  /** Moves parts into the buffer until it has `count` bytes. A chunk has no room after its end. */
  #join(count: number): void {
    const kept = this.#end - this.#start;
    if (kept >= count) return;
    let needed = kept;
    let partCount = 0;
    while (needed < count) needed += this.#parts[partCount++]!.length;
    if (this.#start + needed > this.#buffer.length) {
      const larger = Buffer.allocUnsafeSlow(Math.max(needed, 2 * kept));
      this.#adopt(larger, this.#buffer.copy(larger, 0, this.#start, this.#end));
    }
    for (const part of this.#parts.splice(0, partCount)) {
      this.#end += part.copy(this.#buffer, this.#end);
    }
    this.#partsBytes -= needed - kept;
  }
}
