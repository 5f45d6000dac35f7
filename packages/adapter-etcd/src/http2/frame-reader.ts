import { HTTP2_LIMITS } from './limits.ts';
import { ConnectionError, ErrorCode, HEAD_BYTES, readUint32 } from './protocol.ts';

/** Receives a frame as a view, from its header at `at` to `end`. */
export type TakeFrame = (bytes: Buffer, at: number, end: number) => void;

const EMPTY = Buffer.alloc(0);

/** Splits a socket's bytes into frames. */
export class FrameReader {
  readonly #take: TakeFrame;
  /** The start of an incomplete frame. It is a copy, so that it does not retain its chunk. */
  #rest: Buffer = EMPTY;

  constructor(take: TakeFrame) {
    this.#take = take;
  }

  get restBytes(): number {
    return this.#rest.length;
  }

  /** Reads at most about `framesMax` frames. Returns the bytes that are left to read. */
  read(chunk: Buffer, framesMax: number): Buffer | undefined {
    let at = this.#rest.length === 0 ? 0 : this.#complete(chunk);
    for (let frames = 0; chunk.length - at >= HEAD_BYTES; frames++) {
      if (frames === framesMax) return chunk.subarray(at);
      const end = at + frameBytes(chunk, at);
      if (end > chunk.length) break;
      this.#take(chunk, at, end);
      at = end;
    }
    if (at < chunk.length) this.#rest = Buffer.from(chunk.subarray(at));
    return undefined;
  }

  /** Continues the incomplete frame. Returns the offset of the next frame in `chunk`. */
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

/** The frame's length with its header. An oversized frame is refused before its body arrives. */
function frameBytes(bytes: Buffer, at: number): number {
  const length = readUint32(bytes, at) >>> 8;
  if (length > HTTP2_LIMITS.frameBytesMax) {
    throw new ConnectionError(ErrorCode.frameSizeError, `frame of ${length} bytes is too large`);
  }
  return HEAD_BYTES + length;
}
