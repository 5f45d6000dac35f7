// Go's HTTP server accepts any byte above 127 in a request's target, and Java's HttpURLConnection
// sends keys so. Node.js's parser fails at the first one, and cannot go on. Such a connection moves
// to a new parser, which gets the request again with those bytes escaped. Others pay nothing.
import { createServer, type Server } from 'node:http';
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import type { TLSSocket } from 'node:tls';
import { connectionStarterOf } from '@lockstep/listener';

export interface ParseError extends NodeJS.ErrnoException {
  /** The last read, and the position in it at which the parser failed. */
  readonly rawPacket?: Buffer;
  readonly bytesParsed?: number;
}

const SPACE = 0x20;
const METHOD = /(GET|PUT|DELETE|HEAD|OPTIONS|POST|PATCH) $/;
const METHOD_BYTES_MAX = 'OPTIONS '.length;

/** Node.js's own listener, which gives a connection a parser of the server in `this`. */
const startParser = connectionStarterOf(createServer());

/** The bytes from the failed request on. Undefined for other errors, or if its start is gone. */
export function requestWithRawTarget({
  code,
  rawPacket,
  bytesParsed = 0,
}: ParseError): Buffer | undefined {
  if (code !== 'HPE_INVALID_URL' || !rawPacket || !(rawPacket[bytesParsed]! > 0x7f))
    return undefined;
  const target = rawPacket.lastIndexOf(SPACE, bytesParsed) + 1;
  const method = METHOD.exec(
    rawPacket.toString('latin1', Math.max(0, target - METHOD_BYTES_MAX), target),
  );
  return method ? rawPacket.subarray(target - method[0].length) : undefined;
}

const escaped = (byte: string): string => `%${byte.charCodeAt(0).toString(16)}`;

/** Stands for a socket at a new parser. It escapes the first line, and passes on all else. */
export class Relay extends Duplex {
  readonly socket: Socket;
  #former: Relay | undefined;
  #isFirstLine = true;
  #isReplaced = false;

  /** Takes the socket from its failed parser. Nothing is parsed until `start`. */
  constructor(socket: Socket, request: Buffer, former: Relay | undefined) {
    super();
    this.socket = socket;
    this.#former = former;
    // A new listener makes Node.js emit the data instead of handing it to the parser.
    socket.removeAllListeners('data').on('data', this.#forward);
    this.#forward(request);
    if (former === undefined) return;
    former.#isReplaced = true;
    former.removeAllListeners('data');
    for (let unread = former.read(); unread !== null; unread = former.read()) this.#forward(unread);
  }

  get encrypted(): boolean | undefined {
    return (this.socket as Partial<TLSSocket>).encrypted;
  }

  start(server: Server): void {
    this.#endFormer();
    if (!this.destroyed) startParser.call(server, this);
  }

  /** Frees the failed parser. */
  #endFormer(): void {
    this.#former?.destroy();
    this.#former = undefined;
  }

  readonly #forward = (bytes: Buffer): void => {
    let rest = bytes;
    if (this.#isFirstLine) {
      const end = bytes.indexOf('\n');
      this.#isFirstLine = end < 0;
      const line = bytes.toString('latin1', 0, end < 0 ? bytes.length : end);
      rest = Buffer.concat([
        Buffer.from(line.replace(/[\x80-\xff]/g, escaped)),
        bytes.subarray(line.length),
      ]);
    }
    if (!this.push(rest)) this.socket.pause();
  };

  override _read(): void {
    if (!this.#isReplaced) this.socket.resume();
  }

  override _write(bytes: Buffer, _: string, done: (error?: Error | null) => void): void {
    this.socket.write(bytes, done);
  }

  override _final(): void {
    this.socket.destroySoon();
  }

  override _destroy(_: Error | null, done: () => void): void {
    this.#endFormer();
    if (!this.#isReplaced) this.socket.destroy();
    done();
  }
}
