import { type BinaryWriter, type ByteString, LIMITS, readByteString } from '@lockstep/model';
import { isSpace, splitInline } from './inline.ts';

/** The ranges of a longer request are not kept for the next one. */
const REUSED_ARGUMENTS_MAX = 32;

/** A parsed request, as ranges of its input buffer. Valid until the parser's next request. */
export class Request {
  buffer: Buffer = Buffer.alloc(0);
  count = 0;
  /** Bytes of all arguments. */
  sizeBytes = 0;
  /** Start and end of argument i at 2i and 2i + 1. Those from `count` on are stale. */
  ranges: number[] = [];

  clear(): void {
    if (this.count > REUSED_ARGUMENTS_MAX) this.ranges = [];
    this.count = 0;
    this.sizeBytes = 0;
  }

  add(start: number, end: number): void {
    const at = 2 * this.count++;
    this.ranges[at] = start;
    this.ranges[at + 1] = end;
    this.sizeBytes += end - start;
  }

  /** Copies argument `i`. */
  argument(i: number): ByteString {
    return readByteString(this.buffer, this.ranges[2 * i]!, this.ranges[2 * i + 1]!);
  }

  /** Appends the number of arguments, then each with its length. */
  writeTo(writer: BinaryWriter): void {
    const { buffer, count, ranges } = this;
    writer.varint(count);
    for (let i = 0; i < count; i++) writer.range(buffer, ranges[2 * i]!, ranges[2 * i + 1]!);
  }

  argv(): ByteString[] {
    const argv = new Array<ByteString>(this.count);
    for (let i = 0; i < argv.length; i++) argv[i] = this.argument(i);
    return argv;
  }
}

/** A protocol violation. The client gets the text as an error, then the connection closes. */
export interface ProtocolError {
  readonly text: ByteString;
}

const LINE_BYTES_MAX = 64 * 1024;
const ARGUMENTS_MAX = 1024 * 1024;
/** Redis refuses a longer bulk too. */
const REDIS_BULK_BYTES_MAX = 512 * 1024 * 1024;
const KEPT_BYTES_MAX = 1024 * 1024;
const UNAUTHENTICATED_ARGUMENTS_MAX = 10;
const UNAUTHENTICATED_BULK_BYTES_MAX = 16_384;
const BUFFER_BYTES_MIN = 16 * 1024;
/** A shorter chunk is copied at once, since keeping it would cost more than its bytes. */
const PART_BYTES_MIN = 1024;
const CR = 0x0d;
const LF = 0x0a;
const STAR = 0x2a;
const DOLLAR = 0x24;

/**
 * Incremental parser of RESP requests: arrays of bulks, and inline commands. It resumes where the
 * input ended, so a large request is scanned once. Received bytes are never overwritten, so ranges
 * that were handed out stay valid.
 */
export class RequestParser {
  /** Applies much smaller limits. Set while the client still has to authenticate. */
  limited = false;
  /** The limit on a command. A request may take twice as much, with its arguments' lengths. */
  bytesMax: number = LIMITS.commandBytesMaxRedis;
  readonly request = new Request();
  #buffer: Buffer = Buffer.alloc(0);
  /** Whether we may write after `#end`. False for a chunk that came from the caller. */
  #owned = false;
  #at = 0;
  #end = 0;
  #start = 0;
  #argumentsLeft = 0;
  #bulkLength = -1;
  /** Chunks from the middle of a large bulk. They are copied once, when its end arrives. */
  readonly #parts: Buffer[] = [];
  #partsBytes = 0;

  /** Bytes received and not yet parsed. */
  get buffered(): number {
    return this.#end - this.#start + this.#partsBytes;
  }

  /** Bytes of a request whose end has not been parsed yet. */
  get incompleteBytes(): number {
    return this.#argumentsLeft > 0 ? this.buffered : 0;
  }

  /** Call it when the request has been used, so that an idle connection keeps no large buffer. */
  release(): void {
    if (this.#buffer.length <= KEPT_BYTES_MAX || this.buffered > 0) return;
    this.request.clear();
    this.request.buffer = Buffer.alloc(0);
    this.#adopt(this.request.buffer, 0, false);
  }

  /** Free bytes at the end of the buffer. */
  get room(): number {
    return this.#buffer.length - this.#end;
  }

  /** Takes ownership of the chunk. */
  append(chunk: Buffer): void {
    const kept = this.#end - this.#start;
    if (kept === 0) {
      this.#adopt(chunk, chunk.length, false);
      return;
    }
    const added = this.#partsBytes + chunk.length;
    if (!this.#owned || added > this.room) {
      const isInBulk = this.#end + added < this.#at + this.#bulkLength + 2;
      if (isInBulk && chunk.length >= PART_BYTES_MIN) {
        this.#parts.push(chunk);
        this.#partsBytes = added;
        return;
      }
      const endsLargeBulk = this.#partsBytes > kept && !isInBulk;
      const capacity = endsLargeBulk ? kept + added : 2 * (kept + added);
      const buffer = Buffer.allocUnsafeSlow(Math.max(BUFFER_BYTES_MIN, capacity));
      this.#buffer.copy(buffer, 0, this.#start, this.#end);
      this.#adopt(buffer, kept, true);
      for (const part of this.#parts.splice(0)) this.#end += part.copy(buffer, this.#end);
      this.#partsBytes = 0;
    }
    this.#end += chunk.copy(this.#buffer, this.#end);
  }

  #adopt(buffer: Buffer, end: number, owned: boolean): void {
    // A complete request keeps its old buffer. Only an incomplete one needs its ranges moved.
    if (this.#argumentsLeft > 0) {
      const { ranges, count } = this.request;
      for (let i = 0; i < 2 * count; i++) ranges[i]! -= this.#start;
    }
    this.#at -= this.#start;
    this.#start = 0;
    this.#buffer = buffer;
    this.#end = end;
    this.#owned = owned;
  }

  /** The next request, undefined when more bytes are needed, or the client's error. */
  next(): Request | ProtocolError | undefined {
    for (;;) {
      if (this.#argumentsLeft === 0) {
        this.request.clear();
        this.#start = this.#at;
        if (this.#at >= this.#end) return undefined;
        if (this.#buffer[this.#at] !== STAR) {
          const inline = this.#inline();
          if (inline === 'skip') continue;
          return inline;
        }
        const header = this.#header();
        if (header === 'skip') continue;
        if (header !== undefined) return header === 'incomplete' ? undefined : header;
      }
      return this.#arguments();
    }
  }

  #inline(): Request | ProtocolError | undefined | 'skip' {
    if (this.#skipBlankLine()) return 'skip';
    const lineEnd = this.#buffer.subarray(this.#at, this.#end).indexOf(LF);
    if (lineEnd < 0) {
      if (this.#end - this.#at <= LINE_BYTES_MAX) return undefined;
      return protocolError('too big inline request');
    }
    const end = this.#at + lineEnd;
    const text = this.#buffer.toString(
      'latin1',
      this.#at,
      this.#buffer[end - 1] === CR ? end - 1 : end,
    );
    this.#at = end + 1;
    this.#start = this.#at;
    const words = splitInline(text);
    if (words === undefined) return protocolError('unbalanced quotes in request');
    this.#collect(words);
    return this.request;
  }

  /** Allocates nothing: millions of blank lines may arrive at once, and none is a request. */
  #skipBlankLine(): boolean {
    for (let at = this.#at; at < this.#end && isSpace(this.#buffer[at]!); at++) {
      if (this.#buffer[at] !== LF) continue;
      this.#at = at + 1;
      return true;
    }
    return false;
  }

  #collect(words: readonly ByteString[]): void {
    const { request } = this;
    request.buffer = Buffer.from(words.join(''), 'latin1');
    let at = 0;
    for (const word of words) {
      request.add(at, at + word.length);
      at += word.length;
    }
  }

  /** Reads `*n`; undefined when arguments follow. */
  #header(): ProtocolError | 'incomplete' | 'skip' | undefined {
    const end = this.#lineEnd();
    if (end < 0) {
      if (this.#end - this.#at <= LINE_BYTES_MAX) return 'incomplete';
      return protocolError('too big mbulk count string');
    }
    const count = this.#number(this.#at + 1, end);
    if (count === undefined || count > ARGUMENTS_MAX) {
      return protocolError('invalid multibulk length');
    }
    if (this.limited && count > UNAUTHENTICATED_ARGUMENTS_MAX) {
      return protocolError('unauthenticated multibulk length');
    }
    this.#at = end + 2;
    if (count <= 0) return 'skip';
    this.#argumentsLeft = count;
    this.#bulkLength = -1;
    return undefined;
  }

  #arguments(): Request | ProtocolError | undefined {
    const { request } = this;
    while (this.#argumentsLeft > 0) {
      if (this.#bulkLength < 0) {
        const problem = this.#bulkHeader();
        if (problem !== undefined) return problem === 'incomplete' ? undefined : problem;
      }
      const end = this.#at + this.#bulkLength;
      if (end + 2 > this.#end) return this.#tooLarge(end);
      request.add(this.#at, end);
      this.#at = end + 2;
      this.#bulkLength = -1;
      this.#argumentsLeft--;
      if (this.#at - this.#start > 2 * this.bytesMax) return this.#tooLarge(this.#at);
    }
    request.buffer = this.#buffer;
    this.#start = this.#at;
    return request;
  }

  #bulkHeader(): ProtocolError | 'incomplete' | undefined {
    const end = this.#lineEnd();
    if (end < 0) {
      if (this.#end - this.#at <= LINE_BYTES_MAX) return 'incomplete';
      return protocolError('too big bulk count string');
    }
    if (this.#buffer[this.#at] !== DOLLAR) {
      const found = String.fromCharCode(this.#buffer[this.#at]!);
      return protocolError(`expected '$', got '${found}'`);
    }
    const length = this.#number(this.#at + 1, end);
    if (length === undefined || length < 0 || length > REDIS_BULK_BYTES_MAX) {
      return protocolError('invalid bulk length');
    }
    if (length > this.bytesMax) return this.#overLimit();
    if (this.limited && length > UNAUTHENTICATED_BULK_BYTES_MAX) {
      return protocolError('unauthenticated bulk length');
    }
    this.#at = end + 2;
    this.#bulkLength = length;
    return undefined;
  }

  /** Index of the CR that ends the line at `#at`, or -1 until the byte after it has arrived. */
  #lineEnd(): number {
    const buffer = this.#buffer;
    // The CR is nearly always within a few bytes, where a native call would cost more.
    const near = Math.min(this.#end - 1, this.#at + 16);
    for (let i = this.#at; i < near; i++) if (buffer[i] === CR) return i;
    const found = buffer.indexOf(CR, near);
    return found >= 0 && found + 1 < this.#end ? found : -1;
  }

  #number(start: number, end: number): number | undefined {
    const buffer = this.#buffer;
    const negative = buffer[start] === 0x2d;
    const first = negative ? start + 1 : start;
    if (end - first < 1 || end - first > 15) return undefined;
    let value = 0;
    for (let i = first; i < end; i++) {
      const digit = buffer[i]! - 0x30;
      if (digit < 0 || digit > 9) return undefined;
      value = value * 10 + digit;
    }
    return negative ? -value : value;
  }

  /** Refuses an oversized request before all of it has arrived. */
  #tooLarge(end: number): ProtocolError | undefined {
    if (end - this.#start <= 2 * this.bytesMax) return undefined;
    return this.#overLimit();
  }

  /** Members of a mixed cluster give the same reply, so only a raised limit is named. */
  #overLimit(): ProtocolError {
    const reason = 'invalid bulk length';
    if (this.bytesMax === LIMITS.commandBytesMaxRedis) return protocolError(reason);
    return protocolError(`${reason}: the limit is ${this.bytesMax} bytes, send less at a time`);
  }
}

export function isProtocolError(value: Request | ProtocolError): value is ProtocolError {
  return 'text' in value;
}

function protocolError(reason: string): ProtocolError {
  return { text: `ERR Protocol error: ${reason}` };
}
