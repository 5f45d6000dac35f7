// The Redis client of the tests and benchmarks. `RawClient` is the connection, and `Redis` decodes
// its replies.
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import {
  type Decoded,
  decodeReply,
  encodeCommand,
  ReplySplitter,
  type Words,
} from '../../tools/simulator/src/wire/resp.ts';

export const CLOSED = '<closed>';

/** Each character is one byte. */
export const encode = (words: Words): Buffer => encodeCommand(words, 'latin1');

/** A connection that returns each reply as RESP text, with one character for each byte. */
export class RawClient {
  readonly socket: Socket;
  readonly #input = new ReplySplitter();
  readonly #waiting: ((reply: string) => void)[] = [];
  readonly #closing: Promise<void>;
  closed = false;
  /** Takes the replies that no `next` waits for. Without it they stay unread. */
  onPush: ((reply: string) => void) | undefined;

  private constructor(socket: Socket) {
    this.socket = socket;
    socket.on('data', (chunk: Buffer) => {
      this.#input.push(chunk);
      this.#dispatch();
    });
    socket.on('error', () => {});
    this.#closing = new Promise((resolve) => {
      socket.on('close', () => {
        this.closed = true;
        this.#dispatch();
        resolve();
      });
    });
  }

  static async open(port: number, host = '127.0.0.1'): Promise<RawClient> {
    const socket = connect({ port, host, noDelay: true });
    await once(socket, 'connect');
    return new RawClient(socket);
  }

  write(bytes: string | Buffer): void {
    this.socket.write(bytes, 'latin1');
  }

  send(...words: Words): void {
    this.write(encode(words));
  }

  /** The next reply, or `CLOSED`. */
  next(): Promise<string> {
    return new Promise((resolve) => {
      this.#waiting.push(resolve);
      // A loop that keeps asking a closed connection must not starve the event loop.
      if (this.closed) setImmediate(() => this.#dispatch());
      else this.#dispatch();
    });
  }

  call(...words: Words): Promise<string> {
    this.send(...words);
    return this.next();
  }

  whenClosed(): Promise<void> {
    return this.#closing;
  }

  /** Stops taking bytes from the operating system. */
  pause(): void {
    this.socket.pause();
  }

  resume(): void {
    this.socket.resume();
  }

  /** Closes its half: replies still arrive. */
  end(): void {
    this.socket.end();
  }

  close(): void {
    this.socket.destroy();
  }

  get unread(): string {
    return this.#input.unread.toString('latin1');
  }

  #dispatch(): void {
    while (this.#waiting.length > 0 || this.onPush !== undefined) {
      const reply = this.#input.next();
      if (reply === undefined) break;
      (this.#waiting.shift() ?? this.onPush)!(reply.toString('latin1'));
    }
    if (this.closed) for (const resolve of this.#waiting.splice(0)) resolve(CLOSED);
  }
}

export class RedisError extends Error {
  override name = 'RedisError';
}

export type Reply = Decoded<RedisError>;

/** A RESP2 connection whose strings are UTF-8. Error replies are values. */
export class Redis {
  readonly #raw: RawClient;

  private constructor(raw: RawClient) {
    this.#raw = raw;
    raw.onPush = () => {};
  }

  static async open(port: number): Promise<Redis> {
    return new Redis(await RawClient.open(port));
  }

  get closed(): boolean {
    return this.#raw.closed;
  }

  call(...words: Words): Promise<Reply> {
    return this.pipeline([words])[0]!;
  }

  /** All commands in one write. */
  pipeline(commands: readonly Words[]): Promise<Reply>[] {
    const replies = commands.map(() => this.next());
    // A reply that nobody awaits yet must not count as unhandled when the connection breaks.
    for (const reply of replies) reply.catch(() => undefined);
    this.#raw.write(Buffer.concat(commands.map((words) => encodeCommand(words))));
    return replies;
  }

  /** The next message that comes without a request; ask for it before it can arrive. */
  async next(): Promise<Reply> {
    const reply = await this.#raw.next();
    if (reply === CLOSED) throw new Error('connection closed');
    return decodeReply(Buffer.from(reply, 'latin1'), 'utf8', RedisError);
  }

  close(): void {
    this.#raw.close();
  }
}

/** One command on a connection of its own. */
export async function askOnce(port: number, ...words: Words): Promise<Reply> {
  const client = await Redis.open(port);
  return client.call(...words).finally(() => client.close());
}
