import type { MemberAdapters } from '../adapters/member-adapters.ts';
import type { ClientEnd, SimSocket } from '../adapters/socket.ts';

export class RespError {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

export type RespValue = string | number | null | RespError | readonly RespValue[];

/** Receives undefined if the connection closed before the reply. */
export type RespReply = (value: RespValue | undefined) => void;

/** Reads RESP2 replies from bytes that may be split anywhere. */
class RespReader {
  #text = '';
  #at = 0;

  push(chunk: Buffer): void {
    this.#text = this.#text.slice(this.#at) + chunk.toString('latin1');
    this.#at = 0;
  }

  /** The next complete reply, or undefined if more bytes are needed. */
  next(): RespValue | undefined {
    const start = this.#at;
    const value = this.#value();
    if (value === undefined) this.#at = start;
    return value;
  }

  #value(): RespValue | undefined {
    const end = this.#text.indexOf('\r\n', this.#at);
    if (end < 0) return undefined;
    const mark = this.#text[this.#at]!;
    const line = this.#text.slice(this.#at + 1, end);
    this.#at = end + 2;
    switch (mark) {
      case '+':
        return line;
      case '-':
        return new RespError(line);
      case ':':
        return Number(line);
      case '$':
        return this.#bulk(Number(line));
      case '*':
        return this.#list(Number(line));
      default:
        return new RespError(`no reply begins with ${mark}`);
    }
  }

  #bulk(bytes: number): RespValue | undefined {
    if (bytes < 0) return null;
    if (this.#at + bytes + 2 > this.#text.length) return undefined;
    const value = this.#text.slice(this.#at, this.#at + bytes);
    this.#at += bytes + 2;
    return value;
  }

  #list(count: number): RespValue | undefined {
    if (count < 0) return null;
    const list: RespValue[] = [];
    for (let i = 0; i < count; i++) {
      const value = this.#value();
      if (value === undefined) return undefined;
      list.push(value);
    }
    return list;
  }
}

export interface RedisListener {
  closed(): void;
  /** Receives pushed messages. Set only on connections that subscribe. */
  push?(items: readonly RespValue[]): void;
  /** Called for a reply that matches no request. */
  surplus(value: RespValue): void;
}

/** A client's connection to the Redis adapter. Replies are matched to requests in order. */
export class RedisConnection implements ClientEnd {
  readonly socket: SimSocket;
  readonly adapters: MemberAdapters;
  readonly #listener: RedisListener;
  readonly #reader = new RespReader();
  readonly #waiting: RespReply[] = [];

  constructor(adapters: MemberAdapters, listener: RedisListener) {
    this.adapters = adapters;
    this.#listener = listener;
    this.socket = adapters.connectRedis(this);
  }

  get isOpen(): boolean {
    return !this.socket.isOver;
  }

  /** Requests sent and not answered. */
  get outstanding(): number {
    return this.#waiting.length;
  }

  ask(words: readonly string[], reply: RespReply): void {
    this.#waiting.push(reply);
    this.#send(encode(words));
  }

  /** Several requests in one segment. */
  pipeline(requests: readonly { words: readonly string[]; reply: RespReply }[]): void {
    for (const { reply } of requests) this.#waiting.push(reply);
    this.#send(requests.map(({ words }) => encode(words)).join(''));
  }

  /** Sends a request without expecting a reply, such as SUBSCRIBE. */
  tell(words: readonly string[]): void {
    this.#send(encode(words));
  }

  #send(text: string): void {
    this.socket.send(Buffer.from(text, 'latin1'));
  }

  /** Closes without calling the listener or the pending callbacks. */
  close(): void {
    this.#waiting.length = 0;
    this.socket.close();
  }

  bytes(chunk: Buffer): void {
    this.#reader.push(chunk);
    for (let value = this.#reader.next(); value !== undefined; value = this.#reader.next()) {
      if (this.#listener.push !== undefined && Array.isArray(value)) this.#listener.push(value);
      else {
        const reply = this.#waiting.shift();
        if (reply === undefined) this.#listener.surplus(value);
        else reply(value);
      }
      if (this.socket.isOver) return;
    }
  }

  closed(): void {
    this.#listener.closed();
    for (const reply of this.#waiting.splice(0)) reply(undefined);
  }
}

function encode(words: readonly string[]): string {
  let text = `*${words.length}\r\n`;
  for (const word of words) text += `$${word.length}\r\n${word}\r\n`;
  return text;
}
