import { HTTP2_LIMITS } from './limits.ts';
import { ConnectionError, ErrorCode, HEAD_BYTES } from './protocol.ts';

/** Gets a frame: its head is at `at`, its body lies before `end`. The bytes are a view. */
export type TakeFrame = (bytes: Buffer, at: number, end: number) => void;

const EMPTY = Buffer.alloc(0);

/** Cuts what a socket brings into frames. */
export class FrameReader {
  readonly #take: TakeFrame;
  /** The beginning of a frame whose end has not come; a copy, lest it hold what came with it. */
  #rest: Buffer = EMPTY;

  constructor(take: TakeFrame) {
    this.#take = take;
  }

  /** How much waits for the end of its frame. */
  get restBytes(): number {
    return this.#rest.length;
  }

  read(chunk: Buffer): void {
    let at = this.#rest.length === 0 ? 0 : this.#complete(chunk);
    while (chunk.length - at >= HEAD_BYTES) {
      const end = at + frameBytes(chunk, at);
      if (end > chunk.length) break;
      this.#take(chunk, at, end);
      at = end;
    }
    if (at < chunk.length) this.#rest = Buffer.from(chunk.subarray(at));
  }

  /** Adds to the rest what belongs to its frame; gives where the next one begins. */
  #complete(chunk: Buffer): number {
    let at = 0;
    const add = (size: number): void => {
      const part = chunk.subarray(at, at + size - this.#rest.length);
      this.#rest = Buffer.concat([this.#rest, part]);
      at += part.length;
    };
    if (this.#rest.length < HEAD_BYTES) add(HEAD_BYTES);
    if (this.#rest.length < HEAD_BYTES) return at;
    const size = frameBytes(this.#rest, 0);
    add(size);
    if (this.#rest.length < size) return at;
    const whole = this.#rest;
    this.#rest = EMPTY;
    this.#take(whole, 0, size);
    return at;
  }
}

/** Length with the head; refused before the body is there when it is too much. */
function frameBytes(bytes: Buffer, at: number): number {
  const length = bytes.readUIntBE(at, 3);
  if (length > HTTP2_LIMITS.frameBytesMax) {
    throw new ConnectionError(ErrorCode.frameSizeError, `frame of ${length} bytes is too large`);
  }
  return HEAD_BYTES + length;
}
