import { connect, isIP, type LookupFunction, type Socket } from 'node:net';
import { type ConnectionOptions, connect as connectSecure, TLSSocket } from 'node:tls';
import type { Address } from '../settings/option-value.ts';
import { type RespEncoding, RespParser, type RespValue } from './resp-parser.ts';

export { ErrorReply, type RespEncoding, type RespValue } from './resp-parser.ts';

/** A small RESP2 client for our own commands: one connection, replies in order. */
export class RespClient {
  readonly #socket: Socket;
  readonly #encoding: RespEncoding;
  readonly #waiting: ((value: RespValue) => void)[] = [];
  readonly #parser: RespParser;
  #closed: Error | undefined;
  /** Runs once when the connection is lost or closed. */
  onClose: (error: Error | undefined) => void = () => undefined;

  private constructor(socket: Socket, encoding: RespEncoding) {
    this.#socket = socket;
    this.#encoding = encoding;
    this.#parser = new RespParser(encoding);
    let failure: Error | undefined;
    socket.on('data', (chunk) => this.#receive(chunk));
    socket.on('error', (error) => {
      failure = error;
    });
    socket.on('close', () => {
      // A TLS port closes a plain connection without sending anything.
      const mayNeedTls = socket.bytesRead === 0 && !(socket instanceof TLSSocket);
      const hint = mayNeedTls ? '; if the port uses TLS, begin the address with rediss://' : '';
      const error = failure ?? new Error(`the server closed the connection${hint}`);
      this.#closed = error;
      for (const answer of this.#waiting.splice(0)) answer(error);
      this.onClose(failure);
    });
  }

  /** Over TLS when `security` is given. `signal` aborts connecting. */
  static open(
    { host, port, lookup }: Address & { readonly lookup?: LookupFunction },
    security?: ConnectionOptions,
    encoding: RespEncoding = 'utf8',
    signal?: AbortSignal,
  ): Promise<RespClient> {
    return new Promise((resolve, reject) => {
      const secure = security !== undefined;
      // Hosted servers choose their certificate by SNI, which Node does not send by default.
      const name = isIP(host) === 0 && { servername: host };
      const to = { host, port, ...(lookup && { lookup, autoSelectFamily: true }) };
      const socket = secure ? connectSecure({ ...name, ...security, ...to }) : connect(to);
      socket.once('error', reject);
      signal?.addEventListener('abort', () => socket.destroy(signal.reason));
      socket.once(secure ? 'secureConnect' : 'connect', () => {
        socket.off('error', reject);
        resolve(new RespClient(socket, encoding));
      });
    });
  }

  /** Sends one command. Error replies reject. */
  call(...words: readonly string[]): Promise<RespValue> {
    if (this.#closed !== undefined) return Promise.reject(this.#closed);
    const parts = words.map((word) => `$${Buffer.byteLength(word, this.#encoding)}\r\n${word}\r\n`);
    this.#socket.write(`*${words.length}\r\n${parts.join('')}`, this.#encoding);
    return new Promise((resolve, reject) => {
      this.#waiting.push((value) => (value instanceof Error ? reject(value) : resolve(value)));
    });
  }

  close(): void {
    this.#socket.end();
  }

  /** Closes without waiting for the server, which may be paused. */
  destroy(): void {
    this.#socket.destroy();
  }

  #receive(chunk: Buffer): void {
    for (const reply of this.#parser.push(chunk)) this.#waiting.shift()?.(reply);
  }
}
