import { clientOn, countRefusal } from '@lockstep/listener';
import { Allowance } from './allowance.ts';
import { type Headers, isRequest } from './header-reader.ts';
import { HTTP2_LIMITS } from './limits.ts';
import type { Output } from './output.ts';
import { ConnectionError, ErrorCode, FrameType, frame, uint32 } from './protocol.ts';
import { Http2Stream, type StreamCarrier, type StreamListener } from './stream.ts';
import { StreamTable } from './stream-table.ts';

/** Returns the listener of a new stream. It must not respond before its `ready` is called. */
export type OpenStream = (stream: Http2Stream, headers: Headers) => StreamListener;

const { protocolError, streamClosed, flowControlError, refusedStream, enhanceYourCalm } = ErrorCode;

/** How many streams to remember that the server closed while the client may still send. */
const LEFT_MAX = 1000;

/** Tracks the streams of one connection, and dispatches frames to them. */
export class Streams implements StreamCarrier {
  readonly output: Output;
  readonly #open: OpenStream;
  readonly #emptied: () => void;
  readonly #streams = new StreamTable();
  readonly #left = new Set<number>();
  readonly #resets = new Allowance(HTTP2_LIMITS.resetsMax, HTTP2_LIMITS.resetsPerSecond);
  /** Streams that wait for a call of `ready`. */
  #touched: Http2Stream[] | undefined;
  /** No new streams are accepted. */
  isClosed = false;
  lastId = 0;

  /** `emptied` runs when the last stream ends. */
  constructor(output: Output, open: OpenStream, emptied: () => void) {
    this.output = output;
    this.#open = open;
    this.#emptied = emptied;
  }

  get size(): number {
    return this.#streams.size;
  }

  /** Calls `ready` on each stream that received input. */
  settle(): void {
    const touched = this.#touched;
    if (touched === undefined) return;
    this.#touched = undefined;
    for (let at = 0; at < touched.length; at++) {
      const stream = touched[at]!;
      stream.isTouched = false;
      if (!stream.isOver) stream.listener.ready();
    }
  }

  forget(stream: Http2Stream): void {
    this.#streams.delete(stream);
    this.output.forget(stream);
    if (!stream.hasEnded) this.#leave(stream.id);
    stream.listener.closed();
    if (this.#streams.size === 0) this.#emptied();
  }

  /** Closes the streams whose requests have arrived in full. */
  closeEnded(): void {
    for (const stream of this.#streams.all()) if (stream.hasEnded) stream.close();
  }

  close(): void {
    this.isClosed = true;
    for (const stream of this.#streams.all()) stream.close();
  }

  /** `size` includes padding. */
  data(id: number, bytes: Buffer, from: number, to: number, size: number, isLast: boolean): void {
    const stream = this.#streams.get(id);
    if (stream === undefined) this.#late(id, isLast);
    else if (stream.hasEnded) this.#break(stream, streamClosed);
    else if (!stream.received(size)) this.#break(stream, flowControlError);
    else {
      if (stream.announcedBytes !== undefined) stream.announcedBytes -= to - from;
      if (to > from) stream.listener.data(bytes, from, to);
      this.#touch(stream, isLast);
    }
  }

  /** Handles a request's headers or trailers. */
  headers(id: number, headers: Headers | ErrorCode, isLast: boolean): void {
    const stream = this.#streams.get(id);
    if (stream !== undefined) this.#trailers(stream, headers, isLast);
    else if (id > this.lastId) this.#begin(id, headers, isLast);
    else if (!this.#left.has(id)) {
      throw new ConnectionError(streamClosed, `stream ${id} is closed`);
    }
  }

  reset(id: number): void {
    this.#checkKnown(id);
    this.#left.delete(id);
    const stream = this.#streams.get(id);
    if (stream === undefined) return;
    if (!stream.hasSentHeaders) this.#countReset();
    if (stream.isTouched && stream.hasEnded && stream.listener.outlivesReset)
      stream.listener.ready();
    stream.hasEnded = true;
    stream.close();
  }

  widen(id: number, bytes: number): void {
    this.#checkKnown(id);
    const stream = this.#streams.get(id);
    if (stream === undefined) return;
    if (bytes === 0) this.#break(stream, protocolError);
    else if (!stream.widen(bytes, this.output.initialWindow)) {
      this.#break(stream, flowControlError);
    }
  }

  /** Resets are limited, since each may leave work running. */
  #countReset(): void {
    if (this.#resets.take()) return;
    countRefusal('open-requests', clientOn('etcd'));
    throw new ConnectionError(enhanceYourCalm, 'too many resets');
  }

  /** Resets a stream for a client's fault. It is counted like a reset by the client. */
  #break(stream: Http2Stream, code: ErrorCode): void {
    this.#countReset();
    stream.reset(code);
  }

  /** Data for a closed stream was either still in flight or is an error. */
  #late(id: number, isLast: boolean): void {
    this.#checkKnown(id);
    if (!this.#left.has(id)) this.#refuse(id, streamClosed);
    else if (isLast) this.#left.delete(id);
  }

  /** A frame for an unopened stream is an error, unless the stream was ignored after GOAWAY. */
  #checkKnown(id: number): void {
    if (id === 0 || id % 2 === 0 || (id > this.lastId && !this.isClosed)) {
      throw new ConnectionError(protocolError, `there is no stream ${id}`);
    }
  }

  #leave(id: number): void {
    this.#left.add(id);
    if (this.#left.size <= LEFT_MAX) return;
    const [oldest] = this.#left as Iterable<number> as [number];
    this.#left.delete(oldest);
  }

  #touch(stream: Http2Stream, isLast: boolean): void {
    if (isLast) {
      stream.hasEnded = true;
      if ((stream.announcedBytes ?? 0) !== 0) this.#break(stream, protocolError);
    }
    if (stream.isTouched) return;
    stream.isTouched = true;
    if (this.#touched === undefined) this.#touched = [stream];
    else this.#touched.push(stream);
  }

  #trailers(stream: Http2Stream, headers: Headers | ErrorCode, isLast: boolean): void {
    if (stream.hasEnded) this.#break(stream, streamClosed);
    else if (typeof headers === 'number') this.#break(stream, headers);
    else if (!isLast || [...headers.keys()].some((name) => name.startsWith(':'))) {
      this.#break(stream, protocolError);
    } else this.#touch(stream, true);
  }

  #begin(id: number, headers: Headers | ErrorCode, isLast: boolean): void {
    // GOAWAY already names the last stream.
    if (this.isClosed) return;
    this.lastId = id;
    const isFull =
      this.#streams.size >= HTTP2_LIMITS.streamsMax ||
      this.output.unsentBytes > HTTP2_LIMITS.unsentBytesMax;
    if (typeof headers !== 'number' && isRequest(headers) && !isFull) {
      const stream = new Http2Stream(id, this);
      const length = headers.get('content-length');
      if (length !== undefined) stream.announcedBytes = Number(length);
      this.#streams.add(stream);
      stream.listener = this.#open(stream, headers);
      this.#touch(stream, isLast);
      return;
    }
    if (!isLast) this.#leave(id);
    const fault = typeof headers === 'number' ? headers : protocolError;
    if (isFull) countRefusal('open-requests', clientOn('etcd'));
    this.#refuse(id, isFull ? refusedStream : fault);
  }

  #refuse(id: number, code: ErrorCode): void {
    this.output.control(frame(FrameType.reset, 0, id, uint32(code)));
  }
}
