import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { type Clock, EMPTY_BYTES } from '@lockstep/model';
import { type Clients, NOT_TIMED, type Replica, type RequestMeter } from '@lockstep/replica';
import { type Call, type Reply, type Slot, textReply } from '../wire/call.ts';
import { BODY_BYTES_MAX, NO_NAMESPACES, RequestError, tooLarge } from '../wire/errors.ts';
import { pretty } from '../wire/pretty.ts';
import { parseTarget } from '../wire/target.ts';
import type { Access } from './access.ts';
import type { ConsulApi } from './api.ts';
import { type CallHost, HttpCall, HttpConnection } from './connection.ts';
import { Login } from './login.ts';
import { Sender } from './send.ts';
import { Slots } from './slots.ts';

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
  readonly #uploads: Slots;
  readonly #listings: Slots;
  #heldBytes = 0;

  constructor({ replica, api, access, clients, clock, meter }: FrontOptions) {
    this.#api = api;
    this.#access = access;
    this.#meter = meter;
    this.#login = new Login(replica, clock, access, this.#loggedIn);
    this.#clients = clients;
    this.#uploads = new Slots(clock, UPLOADS_BYTES_MAX, UPLOAD_HOLD_MS);
    this.#listings = new Slots(clock, LISTINGS_MAX, LISTING_HOLD_MS);
  }

  get connections(): number {
    return this.#connections.size;
  }

  accept(socket: Socket): void {
    if (socket.destroyed) return;
    const connection = new HttpConnection(socket, this.#clients);
    this.#connections.set(socket, connection);
    socket.once('close', () => {
      this.#connections.delete(socket);
      this.#sender.forget(socket);
      for (const call of connection.calls) {
        call.onAbandoned?.();
        call.listingSlot?.leave();
        this.#release(call);
      }
      connection.client.end();
    });
  }

  serve(request: IncomingMessage, response: ServerResponse): void {
    const { socket } = request;
    const connection = this.#connections.get(socket);
    if (connection === undefined || socket.destroyed) return;
    const { calls, client } = connection;
    for (const earlier of calls) if (earlier.response.writableFinished) calls.delete(earlier);
    if (calls.size >= PIPELINED_MAX) {
      socket.destroy();
      return;
    }
    const call = new HttpCall(this, connection, response);
    calls.add(call);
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
    else if (call.method === 'PUT') this.#receive(call);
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
    if (call.isAbandoned) return;
    if (this.isDraining) call.response.shouldKeepAlive = false;
    const laidOut = call.query.has('pretty') ? pretty(reply) : reply;
    this.#sender.send(call.response, call.flow, laidOut, this.#access.corsHeaders(call.request));
  }

  listingSlot({ connection, response }: HttpCall): Slot {
    const slot = this.#listings.slotFor(connection.client);
    response.once('finish', slot.leave);
    return slot;
  }

  #received(call: HttpCall): void {
    const { unstarted, client } = call.connection;
    call.isReceived = true;
    client.bytesIn = call.request.socket.bytesRead;
    while (unstarted[0]?.isReceived) {
      const next = unstarted.shift()!;
      if (!next.isAnswered && !next.isRefused) this.#api.handle(next);
    }
  }

  /** False if there is no room for the call. */
  #hold(call: HttpCall, bytes: number): boolean {
    call.heldBytes += bytes;
    this.#heldBytes += bytes;
    return this.#heldBytes <= REQUESTS_BYTES_MAX || call.heldBytes <= SMALL_BYTES;
  }

  #release(call: HttpCall): void {
    this.#heldBytes -= call.heldBytes;
    call.heldBytes = 0;
    call.body = EMPTY_BYTES;
    call.onAbandoned = undefined;
    call.isAnswered = true;
    call.uploadSlot?.leave();
  }

  #readHead(call: HttpCall): Reply | undefined {
    const { request } = call;
    try {
      ({ path: call.path, query: call.query } = parseTarget(request.url ?? ''));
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
    const awaitSlot = (bytes: number): void => {
      request.pause();
      call.uploadSlot = this.#uploads.slotFor(connection.client, bytes);
      call.uploadSlot.take(() => request.resume());
    };
    request.on('data', (chunk: Buffer) => {
      if (call.isAnswered) return;
      chunks.push(chunk);
      length += chunk.length;
      if (length > BODY_BYTES_MAX) call.reply(tooLarge(length, isTxn(call)));
      else if (!this.#hold(call, chunk.length + CHUNK_BYTES)) call.reply(BUSY);
      else if (length > SMALL_BYTES && call.uploadSlot === undefined) awaitSlot(BODY_BYTES_MAX);
      if (call.isAnswered) chunks.length = 0;
    });
    request.on('end', () => {
      if (!call.isAnswered) call.body = chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks);
      chunks.length = 0;
      this.#received(call);
    });
    const declared = Number(request.headers['content-length'] ?? 0);
    if (declared > SMALL_BYTES) awaitSlot(declared);
  }
}

const isTxn = ({ path }: Call): boolean => path === '/v1/txn';
