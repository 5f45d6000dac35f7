// gRPC on Node's own HTTP/2. grpc-js sends one message of a stream per turn of the event loop, so
// a busy process could not renew its leases. Here, all messages of a turn share one write.
import http2, { type ClientHttp2Session, type ClientHttp2Stream } from 'node:http2';
import net, { type LookupFunction, type Socket } from 'node:net';
import { unescape as percentDecoded } from 'node:querystring';
import tls from 'node:tls';
import { clock } from '../async/clock.ts';
import type { Method } from '../etcd.ts';
import type { Endpoint } from './endpoints.ts';
import { type Failure, status } from './failure.ts';
import { FrameReader, framed } from './frames.ts';

const WINDOW_BYTES = 4 * 1024 * 1024;
const SESSION_MEGABYTES_MAX = 1024;
const CLOSED = 'the connection was closed';
const CERTIFICATE_HINT = 'if the member requires a client certificate, give one that its CA signed';
const { NGHTTP2_CANCEL, NGHTTP2_REFUSED_STREAM } = http2.constants;

export type Metadata = Readonly<Record<string, string>>;

export interface Stream<Request> {
  write(request: Request, isLast?: boolean): void;
  cancel(): void;
}

export interface Receiver<Reply> {
  onReply(reply: Reply): void;
  /** Called once, also with the status OK, but not after `cancel`. */
  onEnd(failure: Failure): void;
}

/** One connection. It never keeps the process running: the timers of its users do. */
export interface Channel {
  /** The IP address that it has connected to. */
  readonly peer: string | undefined;
  open<Request, Reply>(
    method: Method<Request, Reply>,
    metadata: Metadata,
    receiver: Receiver<Reply>,
  ): Stream<Request>;
  close(): void;
}

/** OpenSSL's errors have their cause in `reason`, and a source position in `message`. */
const messageOf = (error: Error & { library?: string; reason?: string }): string =>
  (error as AggregateError).errors?.map(messageOf).join(', ') ??
  ((error.library && error.reason) || error.message.trim());

/**
 * Node runs the handlers of a reply, and their promises, in the middle of its parser. A stream or a
 * session that is closed there can be freed while the parser still uses it, which aborts the
 * process. For example, a refusal ends its own call, and then the client leaves the member.
 */
const afterReading = (close: () => void): void => void clock.setImmediate(close);

export class Http2Channel implements Channel {
  peer: string | undefined;
  readonly #socket: Socket;
  readonly #session: ClientHttp2Session;
  /** Calls wait for the member's settings, so a failed connection has certainly sent none. */
  #waiting: (() => void)[] | undefined = [];
  #error: string | undefined;
  #isClosed = false;

  constructor({ address, host, port, security }: Endpoint, lookup: LookupFunction) {
    const target = { host, port, lookup, autoSelectFamily: true };
    this.#socket = security
      ? tls.connect({ ...target, ...security, ALPNProtocols: ['h2'] })
      : net.connect(target);
    this.#socket.once('connect', () => {
      this.#socket.unref();
      this.peer = this.#socket.remoteAddress;
    });
    this.#session = http2.connect(`${security ? 'https' : 'http'}://${address}`, {
      createConnection: () => this.#socket,
      maxSessionMemory: SESSION_MEGABYTES_MAX,
      settings: { enablePush: false, initialWindowSize: WINDOW_BYTES },
    });
    for (const source of [this.#socket, this.#session]) {
      source.on('error', (error: Error) => {
        this.#error ??= messageOf(error);
        // After a TLS alert, Node closes neither the socket nor the session.
        this.close();
      });
    }
    this.#session.once('close', () => {
      // In TLS 1.3, a server checks the client's certificate after the client's handshake.
      if (this.#waiting && (this.#socket as tls.TLSSocket).authorized) {
        this.#error = `${this.#error ?? CLOSED}; ${CERTIFICATE_HINT}`;
      }
      this.#startCalls();
    });
    this.#session.once('remoteSettings', () => {
      if (!this.#session.destroyed) this.#session.setLocalWindowSize(WINDOW_BYTES);
      this.#startCalls();
    });
  }

  open<Request, Reply>(
    method: Method<Request, Reply>,
    metadata: Metadata,
    receiver: Receiver<Reply>,
  ): Stream<Request> {
    const call = new Call(method, receiver, () => this.#error ?? CLOSED);
    const start = (): void =>
      this.#isClosed ? call.endUnsent() : call.start(this.#session, metadata);
    if (this.#waiting === undefined) start();
    else this.#waiting.push(start);
    return call;
  }

  close(): void {
    this.#isClosed = true;
    afterReading(() => {
      this.#session.destroy();
      this.#socket.destroy();
    });
  }

  #startCalls(): void {
    const waiting = this.#waiting ?? [];
    this.#waiting = undefined;
    for (const start of waiting) start();
  }
}

function statusIn(headers: http2.IncomingHttpHeaders): Failure | undefined {
  const { 'grpc-status': code, 'grpc-message': text = '', ':status': http = 200 } = headers;
  if (code !== undefined) return { code: Number(code), details: percentDecoded(String(text)) };
  if (Number(http) === 200) return undefined;
  const details = `the endpoint answered with HTTP status ${http}, not with gRPC`;
  // A proxy can fail after the member has applied the request.
  return { code: Number(http) === 404 ? status.UNIMPLEMENTED : status.UNAVAILABLE, details };
}

class Call<Request, Reply> implements Stream<Request> {
  readonly #method: Method<Request, Reply>;
  readonly #whyBroken: () => string;
  readonly #reader = new FrameReader();
  readonly #unsent: Uint8Array[] = [];
  #receiver: Receiver<Reply> | undefined;
  #stream: ClientHttp2Stream | undefined;
  #hasLast = false;

  constructor(method: Method<Request, Reply>, receiver: Receiver<Reply>, whyBroken: () => string) {
    this.#method = method;
    this.#receiver = receiver;
    this.#whyBroken = whyBroken;
  }

  start(session: ClientHttp2Session, metadata: Metadata): void {
    if (this.#receiver === undefined) return;
    try {
      this.#stream = session.request({
        ':method': 'POST',
        ':path': this.#method.path,
        'content-type': 'application/grpc',
        te: 'trailers',
        ...metadata,
      });
    } catch {
      this.endUnsent();
      return;
    }
    const stream = this.#stream;
    let reported: Failure | undefined;
    const note = (headers: http2.IncomingHttpHeaders): void => {
      reported ??= statusIn(headers);
    };
    const end = (): void =>
      this.#end(reported ?? this.#broken(stream.rstCode === NGHTTP2_REFUSED_STREAM));
    stream.on('response', note).on('trailers', note);
    stream.on('data', (chunk: Buffer) => this.#read(chunk));
    stream.on('end', end).on('error', end).on('close', end);
    this.#flush();
  }

  endUnsent(): void {
    clock.setImmediate(() => this.#end(this.#broken(true)));
  }

  write(request: Request, isLast = false): void {
    this.#unsent.push(this.#method.encode(request));
    this.#hasLast = isLast;
    if (isLast) this.#flush();
    else if (this.#unsent.length === 1) clock.setImmediate(this.#flush);
  }

  cancel(): void {
    const stream = this.#stream;
    this.#receiver = undefined;
    this.#stream = undefined;
    if (stream) afterReading(() => stream.close(NGHTTP2_CANCEL));
  }

  readonly #flush = (): void => {
    if (!this.#stream?.writable || this.#unsent.length === 0) return;
    const bytes = framed(this.#unsent.splice(0));
    if (this.#hasLast) this.#stream.end(bytes);
    else this.#stream.write(bytes);
  };

  #read(chunk: Buffer): void {
    let replies: Reply[];
    try {
      replies = this.#reader.add(chunk).map(this.#method.decode);
    } catch (error) {
      this.#end({ code: status.INTERNAL, details: `invalid reply: ${messageOf(error as Error)}` });
      return;
    }
    for (const reply of replies) this.#receiver?.onReply(reply);
  }

  #broken(isUnsent: boolean): Failure {
    return { code: status.UNAVAILABLE, details: this.#whyBroken(), isUnsent };
  }

  #end(failure: Failure): void {
    const receiver = this.#receiver;
    if (receiver === undefined) return;
    if (this.#hasLast && failure.code === status.OK) this.#receiver = undefined;
    else this.cancel();
    receiver.onEnd(failure);
  }
}
