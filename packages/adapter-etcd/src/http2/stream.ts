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
import type { Sender } from './senders.ts';

export interface StreamListener {
  /** More of the body, in bytes that are valid until `ready` returns. */
  data(bytes: Buffer, from: number, to: number): void;
  /** Called after a step's frames are delivered. A call reset in the same step costs nothing. */
  ready(): void;
  /** If true, a whole request gets its `ready` even so. */
  readonly outlivesReset?: boolean;
  /** The stream has ended: everything was sent, it was reset, or the connection closed. */
  closed(): void;
}

export interface StreamCarrier {
  readonly output: Output;
  forget(stream: Http2Stream): void;
}

interface Outgoing {
  readonly bytes: Uint8Array;
  readonly sent: (() => void) | undefined;
  next: Outgoing | undefined;
}

/** One stream at the server: a request comes in, and headers, messages and trailers go out. */
export class Http2Stream implements Sender {
  readonly id: number;
  listener!: StreamListener;
  /** The client has ended its side of the stream. */
  hasEnded = false;
  /** Input has arrived since the last `ready`. */
  isTouched = false;
  /** Body bytes still to come, by Content-Length. Undefined without that header. */
  announcedBytes: number | undefined;
  isOver = false;
  hasSentHeaders = false;
  /** The send window, relative to the initial window. It may be negative. */
  window = 0;
  previousSender: Sender | undefined;
  nextSender: Sender | undefined;
  readonly #carrier: StreamCarrier;
  #receiveWindow = WINDOW_BYTES_FIRST;
  #head: Buffer | undefined;
  #trailers: Buffer | undefined;
  /** The queue of messages. */
  #first: Outgoing | undefined;
  #last: Outgoing | undefined;
  /** Bytes already sent of the first queued message. */
  #sentBytes = 0;

  constructor(id: number, carrier: StreamCarrier) {
    this.id = id;
    this.#carrier = carrier;
  }

  /** False if the client has exceeded the receive window. */
  received(bytes: number): boolean {
    this.#receiveWindow -= bytes;
    return this.#receiveWindow >= 0;
  }

  /** Grows the receive window to `bytes`, unless more than half of that is still open. */
  allow(bytes: number): void {
    const more = bytes - this.#receiveWindow;
    if (this.hasEnded || this.isOver || more < bytes / 2 || more <= 0) return;
    this.#receiveWindow += more;
    this.#carrier.output.control(frame(FrameType.windowUpdate, 0, this.id, uint32(more)));
  }

  respond(block: Buffer): void {
    this.#head = block;
    this.#wake();
  }

  /** False while the connection has too much unread output. */
  get hasRoom(): boolean {
    return this.#carrier.output.unsentBytes <= HTTP2_LIMITS.unsentBytesMax;
  }

  /** Queues bytes of the body. `sent` runs when they have left this process. */
  write(bytes: Uint8Array, sent?: () => void): void {
    if (this.isOver) return;
    const message: Outgoing = { bytes, sent, next: undefined };
    if (this.#last === undefined) this.#first = message;
    else this.#last.next = message;
    this.#last = message;
    this.#carrier.output.unsentBytes += bytes.length;
    this.#wake();
  }

  /** Ends the stream after the queued data. `block` is the trailers, or the only headers. */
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
    while (this.#first !== undefined) this.#dequeue(this.#first);
    this.#carrier.forget(this);
  }

  #dequeue({ bytes, next }: Outgoing): void {
    this.#first = next;
    if (next === undefined) this.#last = undefined;
    this.#sentBytes = 0;
    this.#carrier.output.unsentBytes -= bytes.length;
  }

  get isWaiting(): boolean {
    return !this.isOver && this.#first !== undefined;
  }

  /**
   * Writes the next frames into `out`, with at most one data frame. Returns the end offset. `most`
   * is the connection's send window.
   */
  fill(out: Buffer, from: number, initialWindow: number, most: number): number {
    let at = from;
    if (this.#head !== undefined) {
      at = writeBlock(out, at, this.id, this.#head, 0);
      this.#head = undefined;
      this.hasSentHeaders = true;
    }
    const window = Math.min(most, this.window + initialWindow, HTTP2_LIMITS.frameBytesMax);
    if (this.#first !== undefined && window > 0) {
      const end = this.#fillData(out, at + HEAD_BYTES, window);
      const size = end - at - HEAD_BYTES;
      writeHead(out, at, size, FrameType.data, 0, this.id);
      this.window -= size;
      at = end;
    }
    if (this.#first !== undefined || this.#trailers === undefined) return at;
    at = writeBlock(out, at, this.id, this.#trailers, Flag.endStream);
    if (!this.hasEnded) {
      // As in etcd, tell the client to stop sending a request that is already answered.
      at = writeHead(out, at, 4, FrameType.reset, 0, this.id);
      at = out.writeUInt32BE(ErrorCode.noError, at);
    }
    this.close();
    return at;
  }

  /** Packs queued messages into one frame. */
  #fillData(out: Buffer, from: number, window: number): number {
    let at = from;
    while (this.#first !== undefined && at - from < window) {
      const { bytes, sent } = this.#first;
      const start = this.#sentBytes;
      const end = Math.min(bytes.length, start + window - (at - from));
      out.set(end - start === bytes.length ? bytes : bytes.subarray(start, end), at);
      at += end - start;
      this.#sentBytes = end;
      if (end < bytes.length) break;
      this.#dequeue(this.#first);
      if (sent !== undefined) this.#carrier.output.sending(sent);
    }
    return at;
  }

  /** Grows the send window. False if it overflows. */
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
