import type { MemberAdapters } from '../adapters/member-adapters.ts';
import type { ClientEnd, SimSocket } from '../adapters/socket.ts';
import { decodeReply, encodeCommand, ReplySplitter } from '../wire/resp.ts';

export class RespError {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

export type RespValue = string | number | null | RespError | readonly RespValue[];

export const isUnknownOutcome = (value: RespValue | undefined): boolean =>
  value instanceof RespError && value.text.includes('may or may not have been applied');

/** Receives undefined if the connection closed before the reply. */
export type RespReply = (value: RespValue | undefined) => void;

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
  /** False: an unknown outcome is an error reply like any other. */
  closesIfUnknown = true;
  readonly #listener: RedisListener;
  readonly #input = new ReplySplitter();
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
    this.socket.send(encode(words));
  }

  /** Several requests in one segment. */
  pipeline(requests: readonly { words: readonly string[]; reply: RespReply }[]): void {
    for (const { reply } of requests) this.#waiting.push(reply);
    this.socket.send(Buffer.concat(requests.map(({ words }) => encode(words))));
  }

  /** Sends a request without expecting a reply, such as SUBSCRIBE. */
  tell(words: readonly string[]): void {
    this.socket.send(encode(words));
  }

  /** Closes without calling the listener or the pending callbacks. */
  close(): void {
    this.#waiting.length = 0;
    this.socket.close();
  }

  bytes(chunk: Buffer): void {
    this.#input.push(chunk);
    for (let bytes = this.#input.next(); bytes !== undefined; bytes = this.#input.next()) {
      const value = decodeReply(bytes, 'latin1', RespError);
      if (this.closesIfUnknown && isUnknownOutcome(value)) {
        // These clients treat an unknown outcome like a lost connection.
        this.socket.close();
        this.closed();
        return;
      }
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

const encode = (words: readonly string[]): Buffer => encodeCommand(words, 'latin1');
