import { type IncomingMessage, type Server, type ServerResponse, STATUS_CODES } from 'node:http';
import type { Socket } from 'node:net';
import { clientOn, countRefusal, onDismissal, refuseInTurn } from '@lockstep/listener';
import { type Clock, EMPTY_BYTES } from '@lockstep/model';
import { type Clients, NOT_TIMED, type Replica, type RequestMeter } from '@lockstep/replica';
import { type Call, type Permit, type Reply, textReply } from '../wire/call.ts';
import { BODY_BYTES_MAX, NO_NAMESPACES, RequestError, tooLarge } from '../wire/errors.ts';
import { pretty } from '../wire/pretty.ts';
import { ABSOLUTE_FORM, parseTarget } from '../wire/target.ts';
import type { Access } from './access.ts';
import type { ConsulApi } from './api.ts';
import { type CallHost, HttpCall, HttpConnection } from './connection.ts';
import { Login } from './login.ts';
import { Permits } from './permits.ts';
import { type ParseError, Relay, requestWithRawTarget } from './raw-targets.ts';
import { Sender } from './send.ts';

/** For the headers and bodies of all requests that are not answered yet. */
export const REQUESTS_BYTES_MAX = 64 * 1024 * 1024;
/** Requests up to this size are always admitted, so that locks and sessions keep working. */
const SMALL_BYTES = 4096;
/** Each piece of a body costs a Buffer, however short it is. */
const CHUNK_BYTES = 256;
/** Pipelined requests of one connection whose replies are not sent yet. */
const PIPELINED_MAX = 128;
/** While larger requests of this size in all are under way, further ones are not read. */
export const UPLOADS_BYTES_MAX = 8 * 1024 * 1024;
export const UPLOAD_HOLD_MS = 2000;
/** So many long lists are scanned and sent at a time. */
export const LISTINGS_MAX = 8;
const LISTING_HOLD_MS = 10_000;

const BUSY = textReply(429, 'This member is receiving too many large requests. Retry later.');

const NO_READ = [
  'X-Consul-Index',
  '1',
  'X-Consul-KnownLeader',
  'false',
  'X-Consul-LastContact',
  '0',
];
/** Consul sends the headers of a read also when one of these fails. */
const ALWAYS_INDEXED = /^\/v1\/(session\/(info\/|list$|node\/)|catalog\/service|health\/)/;

/** For requests that Node.js cannot parse, by the code of its error. */
const UNREADABLE: Readonly<Record<string, readonly [status: number, text: string]>> = {
  HPE_INVALID_URL: [400, 'The URL has a character that must be escaped. Percent-encode it.'],
  HPE_HEADER_OVERFLOW: [431, 'The URL and the headers are too long. Use a shorter key.'],
  ERR_HTTP_REQUEST_TIMEOUT: [408, 'The request did not arrive in time. Send it again.'],
};
const MALFORMED = [
  400,
  'This is not a valid HTTP/1.1 request. Check the scheme and the port.',
] as const;

export interface FrontOptions {
  readonly replica: Replica;
  readonly api: ConsulApi;
  readonly access: Access;
  readonly clients: Clients;
  readonly clock: Clock;
  readonly meter: RequestMeter | undefined;
}

/** Turns the requests of a Node.js server into calls, within bounds. */
export class HttpFront implements CallHost {
  /** While draining, each reply closes its connection. */
  isDraining = false;
  readonly #api: ConsulApi;
  readonly #access: Access;
  readonly #meter: RequestMeter | undefined;
  readonly #login: Login;
  readonly #clients: Clients;
  readonly #connections = new Map<Socket, HttpConnection>();
  readonly #sender = new Sender();
  readonly #uploads: Permits;
  readonly #listings: Permits;
  #heldBytes = 0;

  constructor({ replica, api, access, clients, clock, meter }: FrontOptions) {
    this.#api = api;
    this.#access = access;
    this.#meter = meter;
    this.#login = new Login(replica, clock, access, this.#loggedIn);
    this.#clients = clients;
    this.#uploads = new Permits(clock, UPLOADS_BYTES_MAX, UPLOAD_HOLD_MS);
    this.#listings = new Permits(clock, LISTINGS_MAX, LISTING_HOLD_MS);
  }

  get connections(): number {
    return this.#connections.size;
  }

  accept(socket: Socket): void {
    if (socket.destroyed) return;
    const connection = new HttpConnection(socket, this.#clients);
    this.#connections.set(socket, connection);
    onDismissal(socket, () => {
      connection.isDismissed = true;
      for (const call of connection.calls) call.answerEarly?.();
    });
    connection.client.mayHangUp = true;
    socket.prependListener('end', () => connection.client.hungUp());
    socket.once('close', () => {
      connection.client.hungUp();
      this.#connections.delete(socket);
      this.#sender.forget(socket);
      connection.relay?.destroy();
      for (const call of connection.calls) {
        call.onAbandoned?.();
        call.listingPermit?.leave();
        this.#release(call);
      }
      connection.flow.linger(() => connection.client.end());
    });
  }

  /** The parser of a socket, or of its relay, has failed. */
  unreadable(server: Server, error: ParseError, stream: Socket | Relay): void {
    const socket = socketOf(stream);
    const connection = this.#connections.get(socket);
    if (connection?.relay !== undefined && connection.relay !== stream) {
      // A parser that was replaced still reports the end of its socket, and its own timeout.
      if (socket.readableEnded) socket.destroy();
      return;
    }
    // Node.js starts this timeout at the connect, but a pool may keep a spare connection unused.
    if (error.code === 'ERR_HTTP_REQUEST_TIMEOUT' && socket.bytesRead === 0) return;
    const responses = connection?.calls.map(({ response }) => response) ?? [];
    const request = requestWithRawTarget(error);
    if (connection === undefined || request === undefined) {
      const [status, text] = UNREADABLE[error.code ?? ''] ?? MALFORMED;
      const head = `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\nConnection: close\r\n`;
      refuseInTurn(socket, responses, `${head}Content-Type: text/plain\r\n\r\n${text}`);
      return;
    }
    const relay = new Relay(socket, request, connection.relay);
    connection.relay = relay;
    // The new parser knows nothing of the replies that must be sent first.
    const last = responses.at(-1);
    if (last === undefined || last.writableFinished) relay.start(server);
    else last.once('finish', () => relay.start(server));
  }

  serve(request: IncomingMessage, response: ServerResponse): void {
    const socket = socketOf(request.socket);
    const connection = this.#connections.get(socket);
    if (connection === undefined || socket.destroyed) return;
    const { calls, client } = connection;
    // Replies are sent in order.
    while (calls[0]?.response.writableFinished) calls.shift();
    if (calls.length >= PIPELINED_MAX) {
      countRefusal('open-requests', clientOn('consul', connection.host));
      socket.destroy();
      return;
    }
    const call = new HttpCall(this, connection, response);
    calls.push(call);
    client.requests++;
    client.bytesIn = socket.bytesRead;
    connection.userAgent = request.headers['user-agent'];
    const refusal = this.#readHead(call);
    connection.unstarted.push(call);
    if (call.query.has('index')) this.#meter?.count();
    else call.begun = this.#meter?.begin() ?? NOT_TIMED;
    if (refusal === undefined) this.#login.check(call);
    else this.#refuse(call, refusal);
  }

  readonly #loggedIn = (call: HttpCall, failure: Reply | undefined): void => {
    if (call.isAnswered) return;
    const refusal = failure ?? this.#admit(call);
    if (refusal !== undefined) this.#refuse(call, refusal);
    else if (call.method === 'PUT' && mayHaveBody(call.request)) this.#receive(call);
    else this.#received(call);
  };

  /** Node.js discards a body that nobody reads. */
  #refuse(call: HttpCall, refusal: Reply): void {
    call.isRefused = true;
    call.flow.run(() => call.reply(refusal));
    this.#received(call);
  }

  answer(call: HttpCall, reply: Reply): void {
    if (call.isAnswered) return;
    this.#release(call);
    this.#meter?.end(call.begun);
    if (reply.status === 413)
      countRefusal('request-size', clientOn('consul', call.connection.host));
    if (call.isAbandoned) return;
    if (this.isDraining || call.connection.isDismissed) call.response.shouldKeepAlive = false;
    const laidOut = call.query.has('pretty') ? pretty(reply) : reply;
    const cors = this.#access.corsHeaders(call.request);
    const isFailedRead =
      (reply.status === 403 || reply.status === 500) && ALWAYS_INDEXED.test(call.path);
    this.#sender.send(call, laidOut, isFailedRead ? [...cors, ...NO_READ] : cors);
  }

  listingPermit({ connection, response }: HttpCall): Permit {
    const permit = this.#listings.permitFor(connection.client);
    response.once('finish', permit.leave);
    return permit;
  }

  #received(call: HttpCall): void {
    const { unstarted } = call.connection;
    call.isReceived = true;
    while (unstarted[0]?.isReceived) {
      const next = unstarted.shift()!;
      if (!next.isAnswered && !next.isRefused) this.#api.handle(next);
    }
  }

  /** False if there is no room for the call. */
  #hold(call: HttpCall, bytes: number): boolean {
    call.heldBytes += bytes;
    this.#heldBytes += bytes;
    if (this.#heldBytes <= REQUESTS_BYTES_MAX || call.heldBytes <= SMALL_BYTES) return true;
    countRefusal('open-requests', clientOn('consul', call.connection.host));
    return false;
  }

  #release(call: HttpCall): void {
    this.#heldBytes -= call.heldBytes;
    call.heldBytes = 0;
    call.body = EMPTY_BYTES;
    call.onAbandoned = undefined;
    call.isAnswered = true;
    call.uploadPermit?.leave();
  }

  #readHead(call: HttpCall): Reply | undefined {
    const { request } = call;
    let target = request.url ?? '';
    const absolute = target.startsWith('/') ? null : ABSOLUTE_FORM.exec(target);
    if (absolute !== null) {
      // The target's host takes precedence over the header.
      request.headers.host = absolute[1];
      target = target.slice(absolute[0].length).replace(/^\/?/, '/');
    }
    try {
      ({ path: call.path, query: call.query } = parseTarget(target, absolute?.[0]));
    } catch (error) {
      if (error instanceof RequestError) return error.reply;
      throw error;
    }
    return this.#access.refusal(request);
  }

  #admit(call: HttpCall): Reply | undefined {
    const { request } = call;
    const { headers } = request;
    if (headers['x-consul-namespace'] || headers['x-consul-partition']) return NO_NAMESPACES;
    const length = Number(headers['content-length'] ?? 0);
    if (length > BODY_BYTES_MAX) return tooLarge(length, isTxn(call));
    const headBytes = request.rawHeaders.reduce((sum, text) => sum + text.length, 0);
    return this.#hold(call, headBytes + (request.url?.length ?? 0)) ? undefined : BUSY;
  }

  #receive(call: HttpCall): void {
    const { request, connection } = call;
    const chunks: Buffer[] = [];
    let length = 0;
    const awaitPermit = (bytes: number): void => {
      request.pause();
      call.uploadPermit = this.#uploads.permitFor(connection.client, bytes);
      call.uploadPermit.take(() => request.resume());
    };
    request.on('data', (chunk: Buffer) => {
      if (call.isAnswered) return;
      chunks.push(chunk);
      length += chunk.length;
      if (length > BODY_BYTES_MAX) call.reply(tooLarge(length, isTxn(call)));
      else if (!this.#hold(call, chunk.length + CHUNK_BYTES)) call.reply(BUSY);
      else if (length > SMALL_BYTES && call.uploadPermit === undefined) awaitPermit(BODY_BYTES_MAX);
      if (call.isAnswered) chunks.length = 0;
    });
    request.on('end', () => {
      if (!call.isAnswered) call.body = chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks);
      chunks.length = 0;
      connection.client.bytesIn = connection.socket.bytesRead;
      this.#received(call);
    });
    const declared = Number(request.headers['content-length'] ?? 0);
    if (declared > SMALL_BYTES) awaitPermit(declared);
  }
}

const socketOf = (stream: Socket | Relay): Socket =>
  stream instanceof Relay ? stream.socket : stream;

const mayHaveBody = ({ headers }: IncomingMessage): boolean =>
  'transfer-encoding' in headers || Number(headers['content-length']) > 0;

const isTxn = ({ path }: Call): boolean => path === '/v1/txn';
