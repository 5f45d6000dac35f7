import type { Socket } from 'node:net';
import { Turns } from '@lockstep/listener';
import { Http2Connection } from '../http2/connection.ts';
import type { Headers } from '../http2/header-reader.ts';
import { HTTP2_LIMITS } from '../http2/limits.ts';
import type { Http2Stream, StreamListener } from '../http2/stream.ts';
import { Unfinished } from '../http2/unfinished.ts';
import type { Door } from '../local/door.ts';
import type { LeaderMonitor } from '../local/leader-monitor.ts';
import { RpcCount } from '../local/rpc-counts.ts';
import { type Call, type RpcError, rpcError } from '../wire/call.ts';
import type { Route } from '../wire/route.ts';
import { decodeRequest, encodeMessage, partsMax, TooManyParts } from '../wire/rpc.ts';
import { refusal } from './admission.ts';
import { GrpcCall, type Method, refusing } from './grpc/grpc-call.ts';
import { NotGrpc } from './grpc/not-grpc.ts';
import { Peer, type Shared } from './grpc/peer.ts';
import { REFUSALS, refusals } from './grpc/status.ts';
import { MessageStream, PREFIX, PREFIX_BYTES } from './message-stream.ts';

/** A request of too many parts; only transactions may have many. */
const NOT_READ = {};

const wantsLeader = (call: Call): boolean => call.metadata('hasleader') === 'true';

/** Answers the door's routes over gRPC, on connections that somebody else accepted. */
export class GrpcServer {
  readonly #door: Door;
  readonly #monitor: LeaderMonitor;
  readonly #methods = new Map<string, Method>();
  readonly #connections = new Set<Http2Connection>();
  readonly #shared: Shared;
  #isDraining = false;

  constructor(door: Door, monitor: LeaderMonitor, routes: readonly Route[]) {
    this.#door = door;
    this.#monitor = monitor;
    const { scheduler } = door.ports;
    this.#shared = {
      scheduler,
      turns: new Turns(door.ports),
      unfinished: new Unfinished(HTTP2_LIMITS.unfinishedBytesMax),
      unread: new Unfinished(HTTP2_LIMITS.unreadBytesMax),
    };
    for (const route of routes) this.#methods.set(route.rpc.path, this.#method(route));
  }

  accept(socket: Socket): void {
    const peer = new Peer(socket, this.#shared);
    const open = (stream: Http2Stream, headers: Headers): StreamListener =>
      this.#open(stream, headers, peer);
    const connection = new Http2Connection(socket, this.#shared.unfinished, open);
    this.#connections.add(connection);
    socket.once('close', () => this.#connections.delete(connection));
    if (this.#isDraining) connection.drain();
  }

  /** Takes no new streams; a connection ends when its calls are answered. */
  drain(): void {
    this.#isDraining = true;
    for (const connection of this.#connections) connection.drain();
  }

  #open(stream: Http2Stream, headers: Headers, peer: Peer): StreamListener {
    if (!headers.get('content-type')?.startsWith('application/grpc')) {
      return new NotGrpc(stream);
    }
    const path = headers.get(':path')!;
    const method = this.#methods.get(path) ?? refusing(refusals.method(path));
    return new GrpcCall(stream, headers, method, peer);
  }

  #method(route: Route): Method {
    const { rpc } = route;
    const { requestBytesMax, txnOperationsMax } = this.#door.settings;
    const count = new RpcCount(rpc);
    this.#door.rpcCounts.set(rpc.path, count);
    const decode = (bytes: Buffer): unknown => {
      count.receivedBytes += bytes.length;
      return decodeRequest(rpc.request, bytes, partsMax(txnOperationsMax));
    };
    return {
      // Of a request, with what stands around a key and its value.
      requestBytesMax: requestBytesMax + 512 * 1024,
      takesOne: route.kind !== 'bidi',
      decode: route.kind === 'unary' ? readable(rpc.path, decode) : decode,
      run: route.kind === 'unary' ? this.#unary(route, count) : this.#stream(route, count),
    };
  }

  #unary(route: Extract<Route, { kind: 'unary' }>, count: RpcCount): Method['run'] {
    return (call, request) => {
      count.started += 1;
      const done = (error: RpcError | undefined, response?: unknown): void => {
        count.ended(error?.code);
        if (error !== undefined) call.end(error);
        else if (!call.cancelled) answer(call, count, response);
      };
      const refused =
        request === NOT_READ
          ? rpcError('TOO_MANY_OPERATIONS')
          : refusal(this.#door, route, wantsLeader(call), request);
      if (refused === undefined) route.handler(request, call, done);
      else done(refused);
    };
  }

  #stream(route: Exclude<Route, { kind: 'unary' }>, count: RpcCount): Method['run'] {
    return (call, request) => {
      call.open();
      const stream = new MessageStream(call, count, this.#door.streams);
      const refused = this.#isDraining
        ? rpcError('SERVER_STOPPED')
        : refusal(this.#door, route, wantsLeader(call), request);
      if (refused !== undefined) return stream.end(refused);
      if (wantsLeader(call)) stream.cutWithoutLeader(this.#monitor);
      if (route.kind === 'bidi') return route.handler(stream);
      return route.handler(request, stream);
    };
  }
}

function answer(call: GrpcCall, count: RpcCount, response: unknown): void {
  let frame: Buffer;
  try {
    frame = encodeMessage(count.rpc.response, response, PREFIX);
  } catch {
    call.end(REFUSALS.notEncoded);
    return;
  }
  const bytes = frame.length - PREFIX_BYTES;
  frame.writeUInt32BE(bytes, 1);
  count.sentBytes += bytes;
  call.answer(frame);
}

/** Reads requests that may have too many parts, and such that may have to wait long, for a lock:
 * those get bytes of their own, since messages are views of what was received with them. */
function readable(path: string, decode: Method['decode']): Method['decode'] {
  const isQuick = path.startsWith('/etcdserverpb.');
  return (bytes) => {
    try {
      return decode(isQuick ? bytes : Buffer.from(bytes));
    } catch (error) {
      if (error instanceof TooManyParts) return NOT_READ;
      throw error;
    }
  };
}
