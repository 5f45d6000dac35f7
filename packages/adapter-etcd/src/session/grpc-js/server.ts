import type { Socket } from 'node:net';
import {
  type ConnectionInjector,
  Server,
  ServerCredentials,
  type ServerDuplexStream,
  type ServerUnaryCall,
  type ServerWritableStream,
  type sendUnaryData,
  type UntypedHandleCall,
} from '@grpc/grpc-js';
import { HTTP2_LIMITS } from '../../http2/limits.ts';
import type { ClientConnection } from '../../wire/connection.ts';
import type { GrpcMethods, GrpcTransport, Method } from '../grpc/methods.ts';
import { Peer, type Shared } from '../grpc/peer.ts';
import { type CallContext, GrpcJsCall } from './call.ts';
import { ConnectionMemory } from './connection-memory.ts';
import { postponeDeadline } from './deadline.ts';

const MEASURE_INTERVAL_MS = 100;
/** The caller of `drain` decides how long to wait, and then closes the sockets. */
const NO_DEADLINE_MS = 2 ** 31 - 1;

interface Connection {
  readonly injector: ConnectionInjector;
  readonly memory: ConnectionMemory;
}

/**
 * Serves gRPC through @grpc/grpc-js and Node's HTTP/2 instead of the built-in server. Each
 * connection has its own `Server`, because grpc-js does not say which socket a call came from.
 * The listener has already terminated TLS.
 */
export class GrpcJsServer implements GrpcTransport {
  readonly #methods: GrpcMethods;
  readonly #shared: Shared;
  readonly #connections = new Set<Connection>();
  #timer: NodeJS.Timeout | undefined;

  constructor(methods: GrpcMethods, shared: Shared) {
    this.#methods = methods;
    this.#shared = shared;
  }

  accept(socket: Socket, client: ClientConnection): () => void {
    const memory = new ConnectionMemory(socket, this.#shared);
    client.bufferedBytes = () => memory.bytes;
    const server = this.#createServer({ peer: new Peer(socket, client, this.#shared), memory });
    const injector = server.createConnectionInjector(ServerCredentials.createInsecure());
    const connection = { injector, memory };
    this.#connections.add(connection);
    this.#timer ??= setInterval(() => this.#measure(), MEASURE_INTERVAL_MS).unref();
    socket.once('close', () => {
      this.#connections.delete(connection);
      server.forceShutdown();
    });
    injector.injectConnection(socket);
    if (this.#methods.isDraining) injector.drain(NO_DEADLINE_MS);
    return () => injector.drain(NO_DEADLINE_MS);
  }

  drain(): void {
    this.#methods.isDraining = true;
    for (const { injector } of this.#connections) injector.drain(NO_DEADLINE_MS);
  }

  #measure(): void {
    for (const { memory } of this.#connections) memory.measure();
    if (this.#connections.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  #createServer(context: CallContext): Server {
    const server = new Server({
      interceptors: [postponeDeadline],
      'grpc.enable_channelz': 0,
      'grpc.max_concurrent_streams': HTTP2_LIMITS.streamsMax,
      'grpc.keepalive_time_ms': HTTP2_LIMITS.silenceMsMax,
      'grpc.keepalive_timeout_ms': HTTP2_LIMITS.answerMsMax,
      // Twice the real limit, so that most oversized requests are refused in etcd's words.
      'grpc.max_receive_message_length': 2 * this.#methods.requestBytesMax,
    });
    const serialize = (bytes: Buffer): Buffer => bytes;
    const deserialize = (bytes: Buffer): Buffer => {
      context.memory.messageReceived(bytes.length);
      return bytes;
    };
    for (const { route, method } of this.#methods.all()) {
      const type = route.kind === 'server-stream' ? 'serverStream' : route.kind;
      server.register(route.rpc.path, handler(type, method, context), serialize, deserialize, type);
    }
    return server;
  }
}

function handler(type: string, method: Method, context: CallContext): UntypedHandleCall {
  if (type === 'unary') {
    return (call: ServerUnaryCall<Buffer, Buffer>, respond: sendUnaryData<Buffer>) =>
      new GrpcJsCall(call, method, context).runUnary(call, respond);
  }
  if (type === 'serverStream') {
    return (call: ServerWritableStream<Buffer, Buffer>) =>
      new GrpcJsCall(call, method, context).runServerStream(call);
  }
  return (call: ServerDuplexStream<Buffer, Buffer>) =>
    new GrpcJsCall(call, method, context).runBidi(call);
}
