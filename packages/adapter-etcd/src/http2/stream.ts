import { HTTP2_LIMITS } from './limits.ts';
import type { Output } from './output.ts';
import {
  ErrorCode,
  Flag,
  FrameType,
  frame,
  HEAD_BYTES,
  uint32,
  WINDOW_BYTES_FIRST,
  WINDOW_BYTES_MAX,
  writeHead,
} from './protocol.ts';

/** Who is told what happens on a stream. */
export interface StreamListener {
  /** The body goes on; a view that is valid until `ready` returns. */
  data(bytes: Buffer): void;
  /**
   * All that came at once was told: the time to act on it. What a client takes back in the same
   * breath costs nothing more.
   */
  ready(): void;
  /** It is over: all was sent, or the client or the connection has gone. */
  closed(): void;
}

/** What a stream needs of its connection. */
export interface StreamCarrier {
  readonly output: Output;
  /** The stream is over. */
  forget(stream: Http2Stream): void;
}

interface Outgoing {
  readonly bytes: Buffer;
  readonly sent: (() => void) | undefined;
}

/** One stream at the server: a request comes in, and headers, messages and trailers go out. */
export class Http2Stream {
  readonly id: number;
  listener!: StreamListener;
  /** The client sends no more. */
  hasEnded = false;
  /** Something came that `ready` has yet to follow. */
  isTouched = false;
  /** Of the body, what has yet to come; undefined when the client did not say. */
  announcedBytes: number | undefined;
  isOver = false;
  hasSentHeaders = false;
  /** What the client took beyond what each stream begins with, or less. */
  window = 0;
  readonly #carrier: StreamCarrier;
  #receiveWindow = WINDOW_BYTES_FIRST;
  #head: Buffer | undefined;
  #trailers: Buffer | undefined;
  readonly #queue: Outgoing[] = [];
  /** Of the first in the queue. */
  #sentBytes = 0;

  constructor(id: number, carrier: StreamCarrier) {
    this.id = id;
    this.#carrier = carrier;
  }

  // ---- receiving ----

  /** Counts what came; false when the client had no right to send it. */
  received(bytes: number): boolean {
    this.#receiveWindow -= bytes;
    return this.#receiveWindow >= 0;
  }

  /** Lets the client send so many bytes from now on, unless it may send half of them already. */
  allow(bytes: number): void {
    const more = bytes - this.#receiveWindow;
    if (this.hasEnded || this.isOver || more < bytes / 2 || more <= 0) return;
    this.#receiveWindow += more;
    this.#carrier.output.control(frame(FrameType.windowUpdate, 0, this.id, uint32(more)));
  }

  // ---- sending ----

  respond(block: Buffer): void {
    this.#head = block;
    this.#wake();
  }

  /** False while the client leaves so much unread that it gets nothing more. */
  get hasRoom(): boolean {
    return this.#carrier.output.unsentBytes <= HTTP2_LIMITS.unsentBytesMax;
  }

  /** Queues bytes of the body; `sent` runs when they left this process. */
  write(bytes: Buffer, sent?: () => void): void {
    if (this.isOver) return;
    this.#queue.push({ bytes, sent });
    this.#carrier.output.unsentBytes += bytes.length;
    this.#wake();
  }

  /** Ends the stream after what was queued, with trailers, or with headers when there were none. */
  end(block: Buffer): void {
    this.#trailers = block;
    this.#wake();
  }

  #wake(): void {
    if (!this.isOver) this.#carrier.output.wake(this);
  }

  reset(code: ErrorCode): void {
    if (this.isOver) return;
    this.#carrier.output.control(frame(FrameType.reset, 0, this.id, uint32(code)));
    this.close();
  }

  close(): void {
    if (this.isOver) return;
    this.isOver = true;
    for (const { bytes } of this.#queue) this.#carrier.output.unsentBytes -= bytes.length;
    if (this.#queue.length > 0) this.#queue.length = 0;
    this.#carrier.forget(this);
  }

  /** Whether something waits that needs a window. */
  get isWaiting(): boolean {
    return !this.isOver && this.#queue.length > 0;
  }

  /**
   * Writes the next frames into `out`, one of them with data at most; gives where they end. `most`
   * is how much data the connection lets through.
   */
  fill(out: Buffer, from: number, initialWindow: number, most: number): number {
    let at = from;
    if (this.#head !== undefined) {
      at = writeBlock(out, at, this.id, this.#head, 0);
      this.#head = undefined;
      this.hasSentHeaders = true;
    }
    const window = Math.min(most, this.window + initialWindow, HTTP2_LIMITS.frameBytesMax);
    if (this.#queue.length > 0 && window > 0) {
      const end = this.#fillData(out, at + HEAD_BYTES, window);
      const size = end - at - HEAD_BYTES;
      writeHead(out, at, size, FrameType.data, 0, this.id);
      this.window -= size;
      at = end;
    }
    if (this.#queue.length > 0 || this.#trailers === undefined) return at;
    at = writeBlock(out, at, this.id, this.#trailers, Flag.endStream);
    if (!this.hasEnded) {
      // As etcd: the client need not send the rest of what is answered.
      at = writeHead(out, at, 4, FrameType.reset, 0, this.id);
      at = out.writeUInt32BE(ErrorCode.noError, at);
    }
    this.close();
    return at;
  }

  /** Messages one after the other in one frame. */
  #fillData(out: Buffer, from: number, window: number): number {
    let at = from;
    while (this.#queue.length > 0 && at - from < window) {
      const { bytes, sent } = this.#queue[0]!;
      const start = this.#sentBytes;
      const end = Math.min(bytes.length, start + window - (at - from));
      bytes.copy(out, at, start, end);
      at += end - start;
      this.#sentBytes = end;
      if (end < bytes.length) break;
      this.#queue.shift();
      this.#sentBytes = 0;
      this.#carrier.output.unsentBytes -= bytes.length;
      if (sent !== undefined) this.#carrier.output.sending(sent);
    }
    return at;
  }

  /** The client takes more; false when that is more than can be. */
  widen(bytes: number, initialWindow: number): boolean {
    this.window += bytes;
    if (this.isWaiting) this.#wake();
    return this.window + initialWindow <= WINDOW_BYTES_MAX;
  }
}

function writeBlock(out: Buffer, from: number, id: number, block: Buffer, flags: number): number {
  const at = writeHead(out, from, block.length, FrameType.headers, flags | Flag.endHeaders, id);
  out.set(block, at);
  return at + block.length;
}
