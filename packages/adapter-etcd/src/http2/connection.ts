import type { Socket } from 'node:net';
import type { BudgetHolder, MemoryBudget } from '@lockstep/listener';
import type { ClientConnection } from '../wire/connection.ts';
import { stopIfWrong } from '../wire/stop-if-wrong.ts';
import { Allowance } from './allowance.ts';
import { FrameReader } from './frame-reader.ts';
import { HeaderReader } from './header-reader.ts';
import { HTTP2_LIMITS } from './limits.ts';
import { Output } from './output.ts';
import {
  ConnectionError,
  ErrorCode,
  Flag,
  FrameType,
  frame,
  HEAD_BYTES,
  hasText,
  PREFACE,
  readUint32,
  Setting,
  uint32,
  WINDOW_BYTES_FIRST,
  WINDOW_BYTES_MAX,
} from './protocol.ts';
import { onSilence } from './silence.ts';
import { type OpenStream, Streams } from './streams.ts';

const { protocolError, frameSizeError, flowControlError, enhanceYourCalm } = ErrorCode;
const EMPTY = Buffer.alloc(0);
const SETTING_BYTES = 6;
const PING_BYTES = 8;
/** Frames in one step of the connection's flow, which also starts their calls. */
const STEP_FRAMES = 24;
/** The length of a stream's priority, which is ignored. */
const PRIORITY_BYTES = 5;
/** The ping between the two GOAWAY frames of a graceful shutdown. */
const DRAINING = 'draining';
/** The ping with which grpc-go measures bandwidth, to size its windows. */
const PROBE = String.fromCharCode(2, 4, 16, 16, 9, 14, 7, 7);
const PROBE_ANSWER = frame(FrameType.ping, Flag.ack, 0, Buffer.from(PROBE));

/** Frame types whose body has a fixed length. */
const LENGTHS: Readonly<Record<number, number>> = {
  [FrameType.priority]: PRIORITY_BYTES,
  [FrameType.reset]: 4,
  [FrameType.ping]: PING_BYTES,
  [FrameType.windowUpdate]: 4,
};

/** A header block that still waits for CONTINUATION frames. */
interface OpenBlock {
  readonly streamId: number;
  readonly isLast: boolean;
  readonly parts: Buffer[];
}

/**
 * The server side of an HTTP/2 connection (RFC 9113), on an accepted socket. Invalid input gets an
 * error frame or closes the connection. It never throws.
 */
export class Http2Connection implements BudgetHolder {
  readonly #socket: Socket;
  readonly #connection: ClientConnection;
  readonly #unfinished: MemoryBudget;
  readonly #output: Output;
  readonly #streams: Streams;
  readonly #headers = new HeaderReader();
  readonly #frames = new FrameReader((bytes, at, end) => this.#take(bytes, at, end));
  readonly #windowChanges = new Allowance(
    HTTP2_LIMITS.windowChangesMax,
    HTTP2_LIMITS.windowChangesPerSecond,
  );
  /** Received bytes that wait for the flow. The socket is paused meanwhile. */
  #input: Buffer | undefined;
  #isPaused = false;
  #block: OpenBlock | undefined;
  #prefaceBytes = 0;
  #hasSettings = false;
  #receivedBytes = 0;
  #heldBytes = 0;
  /** The socket's timeout applies: the client owes its first settings or the answer to a ping. */
  #isAsked = true;
  #isOver = false;

  constructor(
    socket: Socket,
    connection: ClientConnection,
    unfinished: MemoryBudget,
    open: OpenStream,
  ) {
    this.#socket = socket;
    this.#connection = connection;
    this.#unfinished = unfinished;
    this.#output = new Output(socket);
    connection.bufferedBytes = () => this.#output.unsentBytes + this.#heldBytes;
    this.#streams = new Streams(this.#output, open, () => this.#endIfDone());
    socket.on('data', (chunk: Buffer) => this.#receive(chunk));
    socket.on('error', () => undefined);
    socket.on('end', () => socket.destroy());
    socket.on('close', () => this.#hungUp());
    connection.inputEnded = () => this.#close();
    socket.on('timeout', () => socket.destroy());
    socket.setTimeout(HTTP2_LIMITS.greetingMsMax);
    onSilence(socket, () => this.#askIfAlive());
    this.#greet();
  }

  #greet(): void {
    const settings = Buffer.alloc(2 * SETTING_BYTES);
    settings.writeUInt16BE(Setting.maxConcurrentStreams, 0);
    settings.writeUInt32BE(HTTP2_LIMITS.streamsMax, 2);
    settings.writeUInt16BE(Setting.maxHeaderListSize, 6);
    settings.writeUInt32BE(HTTP2_LIMITS.headerBytesMax, 8);
    this.#output.control(frame(FrameType.settings, 0, 0, settings));
    const more = HTTP2_LIMITS.connectionWindowBytes - WINDOW_BYTES_FIRST;
    this.#output.control(frame(FrameType.windowUpdate, 0, 0, uint32(more)));
  }

  /**
   * Refuses new streams, and closes when the open ones end. The client may open more before the
   * first GOAWAY arrives, so a second GOAWAY names the last stream.
   */
  drain(): void {
    // A later GOAWAY must not name a higher stream.
    if (this.#isOver || this.#streams.isClosed) return;
    this.#goAway(WINDOW_BYTES_MAX, ErrorCode.noError);
    this.#output.control(frame(FrameType.ping, 0, 0, Buffer.from(DRAINING)));
    setTimeout(() => this.#closeStreams(), HTTP2_LIMITS.farewellMsMax).unref();
  }

  #closeStreams(): void {
    if (this.#isOver || this.#streams.isClosed) return;
    this.#streams.isClosed = true;
    this.#goAway(this.#streams.lastId, ErrorCode.noError);
    this.#endIfDone();
  }

  #goAway(lastId: number, code: ErrorCode, reason = ''): void {
    const body = Buffer.concat([uint32(lastId, code), Buffer.from(reason)]);
    this.#output.control(frame(FrameType.goAway, 0, 0, body));
  }

  #endIfDone(): void {
    if (this.#streams.isClosed && this.#streams.size === 0) this.#end();
  }

  /** Flushes the output, and gives the client a moment to read it before closing. */
  #end(): void {
    if (this.#isOver) return;
    this.#close();
    this.#output.finish();
    setTimeout(() => this.#socket.destroy(), HTTP2_LIMITS.farewellMsMax).unref();
  }

  /** Input that waits for the scheduler may hold a release, so only whole calls end before it. */
  #hungUp(): void {
    if (this.#input === undefined) this.#close();
    else this.#streams.closeEnded();
  }

  #close(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#unfinished.hold(this, 0);
    this.#streams.close();
  }

  #fail(error: unknown): void {
    stopIfWrong(error);
    if (this.#isOver) return;
    const isTheirs = error instanceof ConnectionError;
    const code = isTheirs ? error.code : ErrorCode.internalError;
    this.#goAway(this.#streams.lastId, code, isTheirs ? error.message : '');
    this.#end();
  }

  giveUp(): void {
    this.#fail(new ConnectionError(enhanceYourCalm, 'incomplete frame dropped to free memory'));
  }

  /** Pings a silent client, and disconnects it if it stays silent. */
  #askIfAlive(): void {
    this.#isAsked = true;
    this.#socket.setTimeout(HTTP2_LIMITS.answerMsMax);
    this.#output.control(frame(FrameType.ping, 0, 0, Buffer.alloc(PING_BYTES)));
  }

  #receive(chunk: Buffer): void {
    if (this.#isOver) return;
    this.#connection.client.input.received(chunk.length, true);
    this.#input = chunk;
    this.#readOn();
    if (this.#input === undefined) return;
    this.#isPaused = true;
    // A cancellation follows its call, so both can wait in the socket through many pauses.
    this.#connection.client.input.setPaused(true, true);
    this.#socket.pause();
  }

  readonly #readOn = (): void => this.#connection.calls.run(this.#step);

  readonly #step = (): boolean => {
    if (!this.#connection.mayParse(this.#input?.length ?? 0)) return true;
    if (!this.#connection.mayRead(this.#readOn)) return false;
    this.#read();
    if (this.#input !== undefined) return true;
    if (this.#isPaused) {
      this.#connection.client.input.setPaused(false);
      this.#socket.resume();
    }
    this.#isPaused = false;
    return false;
  };

  #read(): void {
    const chunk = this.#input!;
    this.#input = undefined;
    if (this.#isOver) return;
    try {
      const isOpen = this.#prefaceBytes === PREFACE.length;
      const frames = isOpen ? chunk : chunk.subarray(this.#checkPreface(chunk));
      this.#input = this.#frames.read(frames, STEP_FRAMES);
    } catch (error) {
      this.#fail(error);
    }
    if (this.#isOver) return;
    if (this.#isAsked && this.#hasSettings) {
      this.#isAsked = false;
      this.#socket.setTimeout(0);
    }
    this.#hold();
    this.#streams.settle();
    if (this.#socket.destroyed) this.#hungUp();
  }

  /** Returns the offset of the first frame. */
  #checkPreface(chunk: Buffer): number {
    const size = Math.min(chunk.length, PREFACE.length - this.#prefaceBytes);
    const expected = PREFACE.subarray(this.#prefaceBytes, this.#prefaceBytes + size);
    if (!expected.equals(chunk.subarray(0, size))) {
      throw new ConnectionError(protocolError, 'invalid connection preface');
    }
    this.#prefaceBytes += size;
    return size;
  }

  /** Charges incomplete frames and header blocks to the memory budget. */
  #hold(): void {
    let bytes = this.#frames.restBytes;
    if (this.#block !== undefined) for (const part of this.#block.parts) bytes += part.length;
    if (bytes === this.#heldBytes) return;
    this.#heldBytes = bytes;
    this.#unfinished.hold(this, bytes);
  }

  #take(bytes: Buffer, at: number, end: number): void {
    if (this.#isOver) return;
    const type = bytes[at + 3]!;
    const flags = bytes[at + 4]!;
    const id = readUint32(bytes, at + 5) & WINDOW_BYTES_MAX;
    const start = at + HEAD_BYTES;
    const length = end - start;
    if (!this.#hasSettings && type !== FrameType.settings) {
      throw new ConnectionError(protocolError, 'the first frame must be SETTINGS');
    }
    if (length !== (LENGTHS[type] ?? length)) {
      throw new ConnectionError(frameSizeError, `invalid length ${length} for frame type ${type}`);
    }
    if (this.#block !== undefined || type === FrameType.continuation) {
      this.#continue(type, flags, id, bytes.subarray(start, end));
    } else if (type === FrameType.data) this.#data(flags, id, bytes, start, end);
    else if (type === FrameType.headers) this.#begin(flags, id, bytes, start, end);
    else if (type === FrameType.windowUpdate) {
      this.#widen(id, readUint32(bytes, start) & WINDOW_BYTES_MAX);
    } else if (type === FrameType.reset) this.#streams.reset(id);
    else this.#control(type, flags, id, bytes, start, end);
  }

  #data(flags: number, id: number, bytes: Buffer, start: number, end: number): void {
    this.#receivedBytes += end - start;
    if (this.#receivedBytes > HTTP2_LIMITS.connectionWindowBytes / 2) {
      this.#output.control(frame(FrameType.windowUpdate, 0, 0, uint32(this.#receivedBytes)));
      this.#receivedBytes = 0;
    }
    const isLast = (flags & Flag.endStream) !== 0;
    const to = unpaddedEnd(flags, bytes, start, end);
    this.#streams.data(id, bytes, unpaddedStart(flags, start), to, end - start, isLast);
  }

  #begin(flags: number, id: number, bytes: Buffer, start: number, end: number): void {
    if (id % 2 === 0) throw new ConnectionError(protocolError, `invalid client stream id ${id}`);
    const from = unpaddedStart(flags, start) + (flags & Flag.priority ? PRIORITY_BYTES : 0);
    const to = unpaddedEnd(flags, bytes, start, end);
    if (from > to) throw new ConnectionError(frameSizeError, 'truncated HEADERS frame');
    const isLast = (flags & Flag.endStream) !== 0;
    if (flags & Flag.endHeaders) {
      this.#streams.headers(id, this.#headers.read(bytes, from, to), isLast);
    } else this.#block = { streamId: id, isLast, parts: [Buffer.from(bytes.subarray(from, to))] };
  }

  #continue(type: number, flags: number, id: number, part: Buffer): void {
    const block = this.#block;
    if (block === undefined || type !== FrameType.continuation || id !== block.streamId) {
      throw new ConnectionError(protocolError, 'missing or unexpected CONTINUATION frame');
    }
    if (block.parts.push(Buffer.from(part)) > HTTP2_LIMITS.continuationsMax + 1) {
      throw new ConnectionError(enhanceYourCalm, 'too many CONTINUATION frames');
    }
    if (!(flags & Flag.endHeaders)) return;
    this.#block = undefined;
    this.#streams.headers(id, this.#headers.read(Buffer.concat(block.parts)), block.isLast);
  }

  #widen(id: number, bytes: number): void {
    if (id !== 0) this.#streams.widen(id, bytes);
    else if (bytes === 0) throw new ConnectionError(protocolError, 'WINDOW_UPDATE of 0');
    else if (this.#output.widen(bytes) > WINDOW_BYTES_MAX) {
      throw new ConnectionError(flowControlError, 'flow-control window overflow');
    }
  }

  /** Handles connection-level frames. Unknown types are ignored. */
  #control(type: number, flags: number, id: number, bytes: Buffer, at: number, end: number): void {
    if (type === FrameType.pushPromise)
      throw new ConnectionError(protocolError, 'PUSH_PROMISE from a client');
    if (type > FrameType.continuation) return;
    if ((type === FrameType.priority) !== (id !== 0)) {
      throw new ConnectionError(protocolError, `frame type ${type} is not allowed on stream ${id}`);
    }
    const isAck = (flags & Flag.ack) !== 0;
    if (type === FrameType.settings) this.#settings(isAck, bytes.subarray(at, end));
    else if (type === FrameType.goAway) this.#closeStreams();
    else if (type === FrameType.ping) {
      if (isAck) {
        if (hasText(bytes, at, end, DRAINING)) this.#closeStreams();
      } else if (hasText(bytes, at, end, PROBE)) this.#output.answerProbe(PROBE_ANSWER);
      else this.#output.control(frame(FrameType.ping, Flag.ack, 0, bytes.subarray(at, end)));
    }
  }

  #settings(isAck: boolean, body: Buffer): void {
    if (isAck ? body.length > 0 : body.length % SETTING_BYTES > 0) {
      throw new ConnectionError(frameSizeError, `invalid SETTINGS length ${body.length}`);
    }
    this.#hasSettings = true;
    if (isAck) return;
    for (let at = 0; at < body.length; at += SETTING_BYTES) {
      const value = body.readUInt32BE(at + 2);
      const setting = body.readUInt16BE(at);
      if (setting === Setting.enablePush && value > 1) {
        throw new ConnectionError(protocolError, `invalid SETTINGS_ENABLE_PUSH ${value}`);
      }
      if (setting === Setting.maxFrameSize && (value < 2 ** 14 || value >= 2 ** 24)) {
        throw new ConnectionError(protocolError, `invalid SETTINGS_MAX_FRAME_SIZE ${value}`);
      }
      if (setting !== Setting.initialWindowSize) continue;
      if (value > WINDOW_BYTES_MAX)
        throw new ConnectionError(flowControlError, 'initial window size is too large');
      if (value === this.#output.initialWindow) continue;
      if (!this.#windowChanges.take()) {
        throw new ConnectionError(enhanceYourCalm, 'too many changes of the initial window size');
      }
      this.#output.initialWindow = value;
    }
    this.#output.control(frame(FrameType.settings, Flag.ack, 0, EMPTY));
  }
}

/** The body of a padded frame starts with the length of its padding. */
const unpaddedStart = (flags: number, start: number): number =>
  flags & Flag.padded ? start + 1 : start;

function unpaddedEnd(flags: number, bytes: Buffer, start: number, end: number): number {
  if (!(flags & Flag.padded)) return end;
  const to = end - (bytes[start] ?? 0);
  if (to <= start) throw new ConnectionError(protocolError, 'padding exceeds the frame');
  return to;
}
