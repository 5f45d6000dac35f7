import type { Socket } from 'node:net';
import { writeUint32 } from '../../http2/protocol.ts';
import type { LeaderMonitor } from '../../local/leader-monitor.ts';
import { RpcCount } from '../../local/rpc-counts.ts';
import type { EtcdServer } from '../../local/server.ts';
import { KV } from '../../wire/api.ts';
import { type Call, type RpcError, rpcError } from '../../wire/call.ts';
import type { ClientConnection } from '../../wire/connection.ts';
import { PIPELINE } from '../../wire/pipeline.ts';
import type { Route } from '../../wire/route.ts';
import {
  decodeRequest,
  encodeBytes,
  partsMax,
  repeatsField,
  SlicedMessage,
  TooManyParts,
} from '../../wire/rpc.ts';
import { refusal } from '../call-checks.ts';
import { type Carrier, MessageStream, PREFIX, PREFIX_BYTES } from '../message-stream.ts';
import {
  PIPELINE_REQUEST_BYTES_MAX,
  Pipeline,
  type ResponseMemory,
  type UnaryCall,
} from './pipeline.ts';
import { REFUSALS } from './status.ts';

/** Serves gRPC on connections that the listener accepted. */
export interface GrpcTransport {
  /** Returns a function that drains only this connection. */
  accept(socket: Socket, connection: ClientConnection): () => void;
  /** Refuses new streams. A connection closes when its calls are answered. */
  drain(): void;
}

export interface MethodCall extends Carrier, UnaryCall, ResponseMemory {
  /** Sends the response headers of a stream. */
  open(): void;
}

/** The handler of one gRPC path. */
export interface Method {
  readonly requestBytesMax: number;
  /** The method runs with its single request. Otherwise it starts at once and gets a stream. */
  readonly takesOne: boolean;
  decode(message: Buffer): unknown;
  run(call: MethodCall, request: unknown): void;
}

/** Replaces a request with too many parts to decode. Only transactions can have many. */
class NotRead {
  readonly error: RpcError;

  constructor(bytes: Buffer, operationsMax: number) {
    const breaksEtcdLimit = repeatsField(bytes, operationsMax);
    this.error = rpcError(breaksEtcdLimit ? 'TOO_MANY_OPERATIONS' : 'TOO_MANY_PARTS');
  }
}

const wantsLeader = (call: Call): boolean => call.metadata('hasleader') === 'true';

/** The routes as gRPC methods: decoding, admission and counting, the same for every transport. */
export class GrpcMethods {
  /** The request limit plus room for the fields around a key and its value. */
  readonly requestBytesMax: number;
  /** Set by the transport; new streams are then refused. */
  isDraining = false;
  readonly #server: EtcdServer;
  readonly #monitor: LeaderMonitor;
  readonly #byPath = new Map<string, { readonly route: Route; readonly method: Method }>();

  constructor(server: EtcdServer, monitor: LeaderMonitor, routes: readonly Route[]) {
    this.#server = server;
    this.#monitor = monitor;
    this.requestBytesMax = server.settings.requestBytesMax + 512 * 1024;
    for (const route of routes) {
      this.#byPath.set(route.rpc.path, { route, method: this.#method(route) });
    }
    const txn = this.get(KV.txn.path);
    if (txn !== undefined) this.#addPipeline(txn);
  }

  /** The stream itself needs no permission and has no metrics: its transactions do. */
  #addPipeline(txn: Method): void {
    const server = this.#server;
    const route: Route = {
      kind: 'bidi',
      rpc: PIPELINE,
      handler(stream) {
        const memory = (stream as MessageStream<unknown, unknown>).carrier as MethodCall;
        new Pipeline(server, txn, stream, memory);
      },
      onLearner: () => false,
      always: false,
    };
    const method = { ...this.#method(route), requestBytesMax: PIPELINE_REQUEST_BYTES_MAX };
    this.#server.rpcCounts.delete(PIPELINE.path);
    this.#byPath.set(PIPELINE.path, { route, method });
  }

  get(path: string): Method | undefined {
    return this.#byPath.get(path)?.method;
  }

  all(): Iterable<{ readonly route: Route; readonly method: Method }> {
    return this.#byPath.values();
  }

  #method(route: Route): Method {
    const { rpc } = route;
    const { txnOperationsMax } = this.#server.settings;
    const count = new RpcCount(rpc);
    this.#server.rpcCounts.set(rpc.path, count);
    const decode = (bytes: Buffer): unknown => {
      count.receivedBytes += bytes.length;
      return decodeRequest(rpc.request, bytes, partsMax(txnOperationsMax));
    };
    return {
      requestBytesMax: this.requestBytesMax,
      takesOne: route.kind !== 'bidi',
      decode: route.kind === 'unary' ? readable(rpc.path, decode, txnOperationsMax) : decode,
      run: route.kind === 'unary' ? this.#unary(route, count) : this.#stream(route, count),
    };
  }

  #unary(route: Extract<Route, { kind: 'unary' }>, count: RpcCount): Method['run'] {
    return (call: UnaryCall, request) => {
      count.started += 1;
      this.#server.clientVersions.of(call).unary += 1;
      const done = (error: RpcError | undefined, response?: unknown): void => {
        count.ended(error?.code);
        if (error !== undefined) call.end(error);
        else if (!call.cancelled) answer(call, count, response);
      };
      const refused =
        request instanceof NotRead
          ? request.error
          : refusal(this.#server, route, wantsLeader(call), request);
      if (refused === undefined) route.handler(request, call, done);
      else done(refused);
    };
  }

  #stream(route: Exclude<Route, { kind: 'unary' }>, count: RpcCount): Method['run'] {
    return (call, request) => {
      call.open();
      if (route.rpc !== PIPELINE) this.#server.clientVersions.of(call).stream += 1;
      const stream = new MessageStream(call, count, this.#server.streams);
      const refused = this.isDraining
        ? rpcError('SERVER_STOPPED')
        : refusal(this.#server, route, wantsLeader(call), request);
      if (refused !== undefined) return stream.end(refused);
      if (wantsLeader(call)) stream.cutWithoutLeader(this.#monitor);
      if (route.kind === 'bidi') return route.handler(stream);
      return route.handler(request, stream);
    };
  }
}

function answer(call: UnaryCall, count: RpcCount, response: unknown): void {
  const rest = response instanceof SlicedMessage ? response.slices : undefined;
  let frame: Uint8Array;
  try {
    frame = rest ? PREFIX.slice() : encodeBytes(count.rpc.response, response, PREFIX);
  } catch {
    call.end(REFUSALS.notEncoded);
    return;
  }
  let bytes = frame.length - PREFIX_BYTES;
  if (rest !== undefined) for (const slice of rest) bytes += slice.length;
  if (bytes >= 2 ** 32) {
    call.end(REFUSALS.notEncoded);
    return;
  }
  call.connection.client.bytesOut += bytes;
  writeUint32(frame, 1, bytes);
  count.sentBytes += bytes;
  call.answer(frame, rest);
}

/**
 * Decodes unary requests. A request that may wait long, as for a lock, gets a copy of its bytes,
 * since a view would retain the whole received chunk.
 */
function readable(path: string, decode: Method['decode'], operationsMax: number): Method['decode'] {
  const isQuick = path.startsWith('/etcdserverpb.');
  return (bytes) => {
    try {
      return decode(isQuick ? bytes : Buffer.from(bytes));
    } catch (error) {
      if (error instanceof TooManyParts) return new NotRead(bytes, operationsMax);
      throw error;
    }
  };
}
