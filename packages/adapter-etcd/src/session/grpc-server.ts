import type { Socket } from 'node:net';
import { Http2Connection } from '../http2/connection.ts';
import type { Headers } from '../http2/header-reader.ts';
import type { Http2Stream, StreamListener } from '../http2/stream.ts';
import type { ClientConnection } from '../wire/connection.ts';
import { GrpcCall, refusing } from './grpc/grpc-call.ts';
import type { GrpcMethods, GrpcTransport } from './grpc/methods.ts';
import { NotGrpc } from './grpc/not-grpc.ts';
import { Peer, type Shared } from './grpc/peer.ts';
import { refusals } from './grpc/status.ts';

/** Serves gRPC through the built-in HTTP/2 server. */
export class GrpcServer implements GrpcTransport {
  readonly #methods: GrpcMethods;
  readonly #shared: Shared;
  readonly #connections = new Set<Http2Connection>();

  constructor(methods: GrpcMethods, shared: Shared) {
    this.#methods = methods;
    this.#shared = shared;
  }

  accept(socket: Socket, client: ClientConnection): () => void {
    const peer = new Peer(socket, client, this.#shared);
    const open = (stream: Http2Stream, headers: Headers): StreamListener =>
      this.#open(stream, headers, peer);
    const connection = new Http2Connection(socket, client, this.#shared.unfinished, open);
    this.#connections.add(connection);
    socket.once('close', () => this.#connections.delete(connection));
    if (this.#methods.isDraining) connection.drain();
    return () => connection.drain();
  }

  drain(): void {
    this.#methods.isDraining = true;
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
}
