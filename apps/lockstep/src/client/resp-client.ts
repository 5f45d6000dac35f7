import { connect, type Socket } from 'node:net';
import { type ConnectionOptions, connect as connectSecure, TLSSocket } from 'node:tls';
import type { Address } from '../settings/option-value.ts';

export type RespValue = string | number | null | RespValue[] | Error;

/** What the server answered with `-`; any other error is the connection's. */
export class ErrorReply extends Error {
  override name = 'ErrorReply';
}

/** `latin1` keeps bytes as they are, one character each. */
export type RespEncoding = 'utf8' | 'latin1';

/** A small RESP2 client for our own commands: one connection, replies in order. */
export class RespClient {
  readonly #socket: Socket;
  readonly #encoding: RespEncoding;
  readonly #waiting: ((value: RespValue) => void)[] = [];
  #received = Buffer.alloc(0);
  #closed: Error | undefined;
  /** Runs once when the connection is lost or closed. */
  onClose: (error: Error | undefined) => void = () => undefined;

  private constructor(socket: Socket, encoding: RespEncoding) {
    this.#socket = socket;
    this.#encoding = encoding;
    let failure: Error | undefined;
    socket.on('data', (chunk) => this.#receive(chunk));
    socket.on('error', (error) => {
      failure = error;
    });
    socket.on('close', () => {
      // A TLS port closes a plain connection without a word.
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
    { host, port }: Address,
    security?: ConnectionOptions,
    encoding: RespEncoding = 'utf8',
    signal?: AbortSignal,
  ): Promise<RespClient> {
    return new Promise((resolve, reject) => {
      const secure = security !== undefined;
      const socket = secure ? connectSecure({ ...security, host, port }) : connect(port, host);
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
    this.#received = Buffer.concat([this.#received, chunk]);
    for (;;) {
      const parsed = parseReply(this.#received, 0, this.#encoding);
      if (parsed === undefined) return;
      this.#received = this.#received.subarray(parsed.end);
      this.#waiting.shift()?.(parsed.value);
    }
  }
}

/** One reply from `at`; undefined when it is not complete yet. */
function parseReply(
  bytes: Buffer,
  at: number,
  encoding: RespEncoding,
): { value: RespValue; end: number } | undefined {
  const lineEnd = bytes.indexOf('\r\n', at);
  if (lineEnd < 0) return undefined;
  const line = bytes.toString('utf8', at + 1, lineEnd);
  const next = lineEnd + 2;
  switch (bytes[at]) {
    case 0x2b:
      return { value: line, end: next };
    case 0x2d:
      return { value: new ErrorReply(line), end: next };
    case 0x3a:
      return { value: Number(line), end: next };
    case 0x24: {
      const length = Number(line);
      if (length < 0) return { value: null, end: next };
      if (bytes.length < next + length + 2) return undefined;
      return { value: bytes.toString(encoding, next, next + length), end: next + length + 2 };
    }
    case 0x2a:
      return parseArray(bytes, next, Number(line), encoding);
    default:
      return { value: new Error('this is not a Redis port'), end: next };
  }
}

function parseArray(bytes: Buffer, at: number, count: number, encoding: RespEncoding) {
  if (count < 0) return { value: null, end: at };
  const items: RespValue[] = [];
  let end = at;
  for (let i = 0; i < count; i++) {
    const item = parseReply(bytes, end, encoding);
    if (item === undefined) return undefined;
    items.push(item.value);
    end = item.end;
  }
  return { value: items, end };
}
