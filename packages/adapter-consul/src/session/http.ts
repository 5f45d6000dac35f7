import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { EMPTY_BYTES } from '@lockstep/model';
import { NOT_TIMED, type RequestMeter } from '@lockstep/replica';
import { type Call, type Query, type Reply, textReply } from '../wire/call.ts';
import { BODY_BYTES_MAX, NO_NAMESPACES, RequestError, tooLarge } from '../wire/errors.ts';
import { pretty } from '../wire/pretty.ts';
import { NO_QUERY, parseTarget } from '../wire/target.ts';
import type { Access } from './access.ts';
import type { ConsulApi } from './api.ts';
import { Sender } from './send.ts';

/** For the headers and bodies of all requests that are not answered yet. */
export const REQUESTS_BYTES_MAX = 64 * 1024 * 1024;
/** Requests up to this size are always admitted, so that locks and sessions keep working. */
const SMALL_BYTES = 4096;
/** Each piece of a body costs a Buffer, however short it is. */
const CHUNK_BYTES = 256;
/** Pipelined requests of one connection whose replies are not sent yet. */
const PIPELINED_MAX = 128;

const BUSY = textReply(429, 'This member is receiving too many large requests. Retry later.');

class HttpCall implements Call {
  readonly method: string;
  path = '';
  query: Query = NO_QUERY;
  body = EMPTY_BYTES;
  onAbandoned: (() => void) | undefined = undefined;
  /** This call's share of REQUESTS_BYTES_MAX. */
  heldBytes = 0;
  begun = NOT_TIMED;
  isAnswered = false;
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly #front: HttpFront;

  constructor(front: HttpFront, request: IncomingMessage, response: ServerResponse) {
    this.#front = front;
    this.method = request.method ?? '';
    this.request = request;
    this.response = response;
  }

  get isAbandoned(): boolean {
    return !this.request.socket.writable;
  }

  reply(reply: Reply): void {
    this.#front.answer(this, reply);
  }
}

/** Turns the requests of a Node.js server into calls, within bounds. */
export class HttpFront {
  /** While draining, each reply closes its connection. */
  isDraining = false;
  readonly #api: ConsulApi;
  readonly #access: Access;
  readonly #meter: RequestMeter | undefined;
  /** The calls of each connection that has sent a request, until their replies are sent. */
  readonly #connections = new Map<Socket, Set<HttpCall>>();
  readonly #sender = new Sender();
  #heldBytes = 0;

  constructor(api: ConsulApi, access: Access, meter: RequestMeter | undefined) {
    this.#api = api;
    this.#access = access;
    this.#meter = meter;
  }

  get connections(): number {
    return this.#connections.size;
  }

  serve(request: IncomingMessage, response: ServerResponse): void {
    const calls = this.#callsOf(request.socket);
    for (const earlier of calls) if (earlier.response.writableFinished) calls.delete(earlier);
    if (calls.size >= PIPELINED_MAX) {
      request.socket.destroy();
      return;
    }
    const call = new HttpCall(this, request, response);
    calls.add(call);
    const refusal = this.#admit(call);
    if (call.query.has('index')) this.#meter?.count();
    else call.begun = this.#meter?.begin() ?? NOT_TIMED;
    // Node.js discards a body that nobody reads.
    if (refusal !== undefined) call.reply(refusal);
    else if (call.method === 'PUT') this.#receive(call);
    else this.#api.handle(call);
  }

  answer(call: HttpCall, reply: Reply): void {
    if (call.isAnswered) return;
    this.#release(call);
    this.#meter?.end(call.begun);
    if (call.isAbandoned) return;
    if (this.isDraining) call.response.shouldKeepAlive = false;
    const laidOut = call.query.has('pretty') ? pretty(reply) : reply;
    this.#sender.send(call.response, laidOut, this.#access.corsHeaders(call.request));
  }

  #callsOf(socket: Socket): Set<HttpCall> {
    const known = this.#connections.get(socket);
    if (known !== undefined) return known;
    const calls = new Set<HttpCall>();
    if (socket.destroyed) return calls;
    this.#connections.set(socket, calls);
    socket.once('close', () => {
      this.#connections.delete(socket);
      this.#sender.forget(socket);
      for (const call of calls) {
        call.onAbandoned?.();
        this.#release(call);
      }
    });
    return calls;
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
  }

  #admit(call: HttpCall): Reply | undefined {
    const { request } = call;
    try {
      ({ path: call.path, query: call.query } = parseTarget(request.url ?? ''));
    } catch (error) {
      if (error instanceof RequestError) return error.reply;
      throw error;
    }
    const refusal = this.#access.refusal(request, call.path, call.query);
    if (refusal !== undefined) return refusal;
    const { headers } = request;
    if (headers['x-consul-namespace'] || headers['x-consul-partition']) return NO_NAMESPACES;
    const length = Number(headers['content-length'] ?? 0);
    if (length > BODY_BYTES_MAX) return tooLarge(length, isTxn(call));
    const headBytes = request.rawHeaders.reduce((sum, text) => sum + text.length, 0);
    return this.#hold(call, headBytes + (request.url?.length ?? 0)) ? undefined : BUSY;
  }

  #receive(call: HttpCall): void {
    const chunks: Buffer[] = [];
    let length = 0;
    call.request.on('data', (chunk: Buffer) => {
      if (call.isAnswered) return;
      chunks.push(chunk);
      length += chunk.length;
      if (length > BODY_BYTES_MAX) call.reply(tooLarge(length, isTxn(call)));
      else if (!this.#hold(call, chunk.length + CHUNK_BYTES)) call.reply(BUSY);
      if (call.isAnswered) chunks.length = 0;
    });
    call.request.on('end', () => {
      if (call.isAnswered) return;
      call.body = chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks);
      chunks.length = 0;
      this.#api.handle(call);
    });
  }
}

const isTxn = ({ path }: Call): boolean => path === '/v1/txn';
