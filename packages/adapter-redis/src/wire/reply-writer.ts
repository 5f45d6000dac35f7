import {
  BufferView,
  type ByteString,
  InvariantError,
  noteProgress,
  writeByteString,
} from '@lockstep/model';
import { pairsOf, type Reply } from './reply.ts';

export type Protocol = 2 | 3;

/** Chunks start small, since most connections are idle, and grow with the size of a batch. */
const CHUNK_BYTES_MIN = 512;
const CHUNK_BYTES_MAX = 16 * 1024;
const ROOM_BYTES_MIN = 64;
/** An idle connection must not keep the buffer of a large reply. */
const KEPT_BYTES_MAX = 1024 * 1024;
const CR = 0x0d;
const LF = 0x0a;
const SPACE = 0x20;

/**
 * Encodes replies into one buffer per batch. Bytes that were taken are never overwritten, and the
 * next batch uses the rest of the chunk.
 */
export class ReplyWriter {
  #buffer = Buffer.allocUnsafeSlow(CHUNK_BYTES_MIN);
  #memory: ArrayBufferLike = this.#buffer.buffer;
  #taken = 0;
  #at = 0;

  /** Bytes written and not yet taken. */
  get length(): number {
    return this.#at - this.#taken;
  }

  get chunk(): { readonly size: number; readonly filled: number } {
    return { size: this.#buffer.length, filled: this.#at };
  }

  /** The bytes since the last take; the caller owns them. */
  take(): Buffer {
    const bytes = new BufferView(this.#memory, this.#buffer.byteOffset + this.#taken, this.length);
    if (this.#buffer.length - this.#at < ROOM_BYTES_MIN || this.#buffer.length > KEPT_BYTES_MAX) {
      const size = Math.max(CHUNK_BYTES_MIN, Math.min(CHUNK_BYTES_MAX, 2 * bytes.length));
      this.#buffer = Buffer.allocUnsafe(size);
      this.#memory = this.#buffer.buffer;
      this.#at = 0;
    }
    this.#taken = this.#at;
    return bytes;
  }

  write(reply: Reply, protocol: Protocol): void {
    if (typeof reply === 'string') this.#bulk('$', reply);
    else if (typeof reply === 'number') this.#line(':', `${reply}`);
    else if (reply === null) this.#text(protocol === 3 ? '_\r\n' : '$-1\r\n');
    else if (typeof reply === 'bigint') this.#line(':', reply.toString());
    else if (isArray(reply)) this.#items('*', reply.length, reply, protocol);
    else if (protocol === 3) this.#resp3(reply);
    else this.#resp2(reply);
  }

  /** Appends replies that another writer has encoded. */
  append(bytes: Buffer): void {
    this.#reserve(bytes.length);
    this.#at += bytes.copy(this.#buffer, this.#at);
  }

  #resp2(reply: Tagged): void {
    switch (reply.kind) {
      case 'status':
        this.#oneLine('+', reply.text);
        break;
      case 'error':
        this.#oneLine('-', reply.text);
        break;
      case 'null-array':
        this.#text('*-1\r\n');
        break;
      case 'map':
        this.write(reply.paired === true ? pairsOf(reply) : reply.items, 2);
        break;
      case 'set':
      case 'pairs':
      case 'push':
        this.#items('*', reply.items.length, reply.items, 2);
        break;
      case 'double':
        this.#bulk('$', doubleText(reply.value));
        break;
      case 'boolean':
        this.#line(':', reply.value ? '1' : '0');
        break;
      case 'big-number':
      case 'verbatim':
        this.#bulk('$', reply.text);
        break;
      case 'many':
        for (const item of reply.items) this.write(item, reply.protocol ?? 2);
        break;
      case 'queued':
        throw unanswered();
    }
  }

  #resp3(reply: Tagged): void {
    switch (reply.kind) {
      case 'status':
        this.#oneLine('+', reply.text);
        break;
      case 'error':
        this.#oneLine('-', reply.text);
        break;
      case 'null-array':
        this.#text('_\r\n');
        break;
      case 'map':
        this.#items('%', reply.items.length / 2, reply.items, 3);
        break;
      case 'set':
        this.#items('~', reply.items.length, reply.items, 3);
        break;
      case 'pairs':
        this.write(pairsOf(reply), 3);
        break;
      case 'push':
        this.#items('>', reply.items.length, reply.items, 3);
        break;
      case 'double':
        this.#line(',', doubleText(reply.value));
        break;
      case 'boolean':
        this.#line('#', reply.value ? 't' : 'f');
        break;
      case 'big-number':
        this.#oneLine('(', reply.text);
        break;
      case 'verbatim':
        this.#bulk('=', `${reply.format}:${reply.text}`);
        break;
      case 'many':
        for (const item of reply.items) this.write(item, reply.protocol ?? 3);
        break;
      case 'queued':
        throw unanswered();
    }
  }

  #items(mark: string, count: number, items: readonly Reply[], protocol: Protocol): void {
    this.#line(mark, `${count}`);
    for (const item of items) {
      noteProgress();
      this.write(item, protocol);
    }
  }

  #bulk(mark: string, text: ByteString): void {
    this.#line(mark, `${text.length}`);
    this.#reserve(text.length + 2);
    this.#endLine(text);
  }

  #line(mark: string, text: ByteString): void {
    this.#reserve(text.length + 3);
    this.#buffer[this.#at++] = mark.charCodeAt(0);
    this.#endLine(text);
  }

  #endLine(text: ByteString): void {
    const buffer = this.#buffer;
    const end = writeByteString(buffer, this.#at, text);
    buffer[end] = CR;
    buffer[end + 1] = LF;
    this.#at = end + 2;
  }

  /** A line break inside a one-line reply would let its text forge the next reply. */
  #oneLine(mark: string, text: ByteString): void {
    this.#line(mark, text);
    // Replace in the buffer: an error may echo a long argument, and string replacement is slow.
    const buffer = this.#buffer;
    const end = this.#at - 2;
    for (let at = end - text.length; at < end; at++) {
      if (buffer[at] === CR || buffer[at] === LF) buffer[at] = SPACE;
    }
  }

  #text(text: string): void {
    this.#reserve(text.length);
    this.#at = writeByteString(this.#buffer, this.#at, text);
  }

  #reserve(count: number): void {
    if (this.#at + count <= this.#buffer.length) return;
    const kept = this.#at - this.#taken;
    const buffer = Buffer.allocUnsafe(Math.max(CHUNK_BYTES_MIN, 2 * (kept + count)));
    this.#buffer.copy(buffer, 0, this.#taken, this.#at);
    this.#buffer = buffer;
    this.#memory = buffer.buffer;
    this.#taken = 0;
    this.#at = kept;
  }
}

type Tagged = Exclude<Reply, number | bigint | string | null | readonly Reply[]>;

/** A queued command has no reply yet: its session waits for the waiter's event. */
function unanswered(): InvariantError {
  return new InvariantError('a command that still waits in a queue was answered');
}

function isArray(reply: Reply): reply is readonly Reply[] {
  return Array.isArray(reply);
}

/** Shortest form that reads back the same; `inf`, `-inf`, `nan` as RESP3 spells them. */
export function doubleText(value: number): ByteString {
  if (Number.isNaN(value)) return 'nan';
  if (value === Number.POSITIVE_INFINITY) return 'inf';
  if (value === Number.NEGATIVE_INFINITY) return '-inf';
  if (Object.is(value, -0)) return '-0';
  return String(value);
}
