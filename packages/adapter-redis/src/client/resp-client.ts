import { connect, isIP, type LookupFunction, type Socket } from 'node:net';
import { type ConnectionOptions, connect as connectSecure, TLSSocket } from 'node:tls';
import { ErrorReply, type RespEncoding, RespParser, type RespValue } from './resp-parser.ts';

export { ErrorReply, type RespEncoding, type RespValue } from './resp-parser.ts';

export interface Endpoint {
  readonly host: string;
  readonly port: number;
  readonly lookup?: LookupFunction;
}

/** Over TLS when `security` is given. `signal` destroys the socket, also once it is open. */
export function openSocket(
  { host, port, lookup }: Endpoint,
  security?: ConnectionOptions,
  signal?: AbortSignal,
): Promise<Socket> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const secure = security !== undefined;
    // Hosted servers choose their certificate by SNI, which Node does not send by default.
    const name = isIP(host) === 0 && { servername: host };
    const to = { host, port, ...(lookup && { lookup, autoSelectFamily: true }) };
    const socket = secure ? connectSecure({ ...name, ...security, ...to }) : connect(to);
    socket.on('error', reject);
    signal?.addEventListener('abort', () => socket.destroy(signal.reason));
    socket.once(secure ? 'secureConnect' : 'connect', () => resolve(socket.setNoDelay()));
  });
}

export function encodeCall(words: readonly string[], encoding: RespEncoding = 'latin1'): string {
  let text = `*${words.length}\r\n`;
  for (const word of words) {
    text += `$${encoding === 'latin1' ? word.length : Buffer.byteLength(word)}\r\n${word}\r\n`;
  }
  return text;
}

/** A small RESP2 client for our own commands: one connection, replies in order. */
export class RespClient {
  readonly #socket: Socket;
  readonly #encoding: RespEncoding;
  readonly #waiting: ((value: RespValue) => void)[] = [];
  readonly #parser: RespParser;
  #closed: Error | undefined;
  /** A server that refuses the connection says why, unasked, and closes it. */
  #denial: ErrorReply | undefined;
  /** Calls that are made together share one write. */
  #unsent = '';
  /** Runs once when the connection is lost or closed. */
  onClose: (error: Error | undefined) => void = () => undefined;

  private constructor(socket: Socket, encoding: RespEncoding) {
    this.#socket = socket;
    this.#encoding = encoding;
    this.#parser = new RespParser(encoding);
    let failure: Error | undefined;
    socket.on('data', (chunk: Buffer) => this.#receive(chunk));
    socket.on('error', (error) => {
      failure = error;
    });
    socket.on('close', () => {
      // A TLS port closes a plain connection without sending anything.
      const mayNeedTls = socket.bytesRead === 0 && !(socket instanceof TLSSocket);
      const hint = mayNeedTls ? '; if the port uses TLS, begin the address with rediss://' : '';
      const error = this.#denial ?? failure ?? new Error(`the server closed the connection${hint}`);
      this.#closed = error;
      for (const answer of this.#waiting.splice(0)) answer(error);
      this.onClose(failure);
    });
  }

  /** See `openSocket`. */
  static async open(
    endpoint: Endpoint,
    security?: ConnectionOptions,
    encoding: RespEncoding = 'utf8',
    signal?: AbortSignal,
  ): Promise<RespClient> {
    return new RespClient(await openSocket(endpoint, security, signal), encoding);
  }

  /** Sends one command. Error replies reject. */
  call(...words: readonly string[]): Promise<RespValue> {
    if (this.#closed !== undefined) return Promise.reject(this.#closed);
    if (this.#unsent === '') process.nextTick(this.#flush);
    this.#unsent += encodeCall(words, this.#encoding);
    return new Promise((resolve, reject) => {
      this.#waiting.push((value) => (value instanceof Error ? reject(value) : resolve(value)));
    });
  }

  /** Fails the connection with `message` if the server owes an answer and is silent for `ms`. */
  limitSilence(ms: number, message: string): void {
    const socket = this.#socket;
    socket.setTimeout(ms).on('timeout', () => {
      if (this.#waiting.length > 0 || socket.writableEnded) socket.destroy(new Error(message));
    });
  }

  close(): void {
    this.#flush();
    this.#socket.end();
  }

  /** Closes without waiting for the server, which may be paused. */
  destroy(): void {
    this.#socket.destroy();
  }

  readonly #flush = (): void => {
    if (this.#socket.writable && this.#unsent) this.#socket.write(this.#unsent, this.#encoding);
    this.#unsent = '';
  };

  #receive(chunk: Buffer): void {
    for (const reply of this.#parser.push(chunk)) {
      if (reply instanceof ErrorReply && reply.message.startsWith('DENIED ')) this.#denial = reply;
      this.#waiting.shift()?.(reply);
    }
  }
}
