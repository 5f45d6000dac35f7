import {
  type ClientConnection,
  type EtcdServer,
  encodeMessage,
  type LeaderMonitor,
  type Route,
  type Rpc,
  type RpcError,
  refusal,
  type StreamCall,
} from '@lockstep/adapter-etcd';
import type { Stream } from '../seed.ts';
import type { Life, World } from '../world.ts';
import { Pipe } from './pipe.ts';

/** The etcd adapter of one process, without gRPC. */
export interface EtcdEndpoint {
  readonly server: EtcdServer;
  readonly monitor: LeaderMonitor;
  readonly routes: ReadonlyMap<string, Route>;
}

/** The error of a call whose connection was lost. The call's outcome is unknown. */
const CONNECTION_LOST: RpcError = { code: 14, message: 'connection lost' };

/** A stream as its client sees it. */
export interface ClientStream<Q> {
  send(request: Partial<Q>): void;
  halfClose(): void;
  cancel(): void;
}

export interface StreamListener<S> {
  response(response: S): void;
  /** Called once, after the last response. */
  ended(error: RpcError | undefined): void;
}

interface ConnectionContext {
  readonly world: World;
  readonly stream: Stream;
  readonly life: Life;
  readonly meanUs: number;
}

/**
 * A client's connection to the etcd adapter. It carries encoded messages, in order, to and from the
 * handlers that gRPC calls in production. Its calls end when it ends.
 */
export class EtcdConnection {
  /** The successful unary replies that the member has sent, read or not. */
  replies = 0;
  readonly #context: ConnectionContext;
  readonly #endpoint: EtcdEndpoint;
  readonly #toServer: Pipe;
  readonly #toClient: Pipe;
  readonly #calls = new Set<ConnectionCall>();
  readonly #closedByMember: () => void;
  readonly #scheduled: ClientConnection;
  #over = false;

  constructor(context: ConnectionContext, endpoint: EtcdEndpoint, closed: () => void) {
    const { world, stream, life, meanUs } = context;
    this.#context = context;
    this.#endpoint = endpoint;
    this.#closedByMember = closed;
    this.#scheduled = endpoint.server.connect({ host: '127.0.0.1', close: () => this.reset() });
    this.#toServer = new Pipe(world, stream, life, meanUs);
    this.#toClient = new Pipe(world, stream, undefined, meanUs);
  }

  get isOver(): boolean {
    return this.#over;
  }

  /** Calls `done` once, unless the caller cancels first with the returned function. */
  unary<Q, S>(
    rpc: Rpc<Q, S>,
    fields: Partial<Q>,
    done: (error: RpcError | undefined, response: S | undefined) => void,
  ): () => void {
    const call = this.#open(rpc, (error) => done(error, undefined));
    const bytes = encodeMessage(rpc.request, { ...rpc.request.decode(NOTHING), ...fields });
    this.#toServer.send(() => {
      const { server } = this.#endpoint;
      const route = this.#endpoint.routes.get(rpc.path)!;
      const request = rpc.request.decode(bytes);
      const refused = refusal(server, route, false, request);
      if (refused !== undefined) return call.answer(refused);
      if (route.kind !== 'unary') throw new Error(`${rpc.path} is not unary`);
      return route.handler(request, call, (error, response) => {
        if (error !== undefined) {
          call.answer(error);
          return;
        }
        const answer = encodeMessage(rpc.response, response);
        if (!call.cancelled) this.replies += 1;
        call.reply(() => done(undefined, rpc.response.decode(answer)));
      });
    });
    return () => call.cancelFromClient();
  }

  stream<Q, S>(rpc: Rpc<Q, S>, hasLeader: boolean, on: StreamListener<S>): ClientStream<Q> {
    const call = this.#open(rpc, on.ended) as ConnectionCall<Q, S>;
    call.onResponse = (bytes) => on.response(rpc.response.decode(bytes));
    this.#toServer.send(() => {
      const { server, monitor } = this.#endpoint;
      const route = this.#endpoint.routes.get(rpc.path)!;
      const refused = refusal(server, route, hasLeader, undefined);
      if (refused !== undefined) return call.end(refused);
      if (hasLeader) call.onCancelled(monitor.watch(() => call.end(NO_LEADER)));
      if (route.kind !== 'bidi') throw new Error(`${rpc.path} is no stream`);
      return route.handler(call);
    });
    return {
      send: (fields) => {
        const bytes = encodeMessage(rpc.request, { ...rpc.request.decode(NOTHING), ...fields });
        this.#toServer.send(() => call.request(bytes));
      },
      halfClose: () => this.#toServer.send(() => call.halfClosed()),
      cancel: () => call.cancelFromClient(),
    };
  }

  #open<Q, S>(rpc: Rpc<Q, S>, ended: (error: RpcError | undefined) => void): ConnectionCall<Q, S> {
    const { world, life } = this.#context;
    const call: ConnectionCall<Q, S> = new ConnectionCall(rpc, {
      connection: this.#scheduled,
      toServer: this.#toServer,
      toClient: this.#toClient,
      onServer: (run) => void world.after(1, life, 'sent', run),
      ended: (error) => {
        this.#calls.delete(call as ConnectionCall);
        ended(error);
      },
    });
    if (this.#over) world.after(1, undefined, 'closed', () => call.endAtClient(CONNECTION_LOST));
    else this.#calls.add(call as ConnectionCall);
    return call;
  }

  /** Closes from the client's side. Calls end here at once, and later at the member. */
  close(): void {
    if (this.#over) return;
    const calls = [...this.#calls];
    this.#toServer.send(() => {
      for (const call of calls) call.giveUp();
      this.#scheduled.hungUp();
    });
    this.#end();
  }

  /** Reads nothing until `read`. */
  stall(): void {
    this.#toClient.hold();
  }

  read(): void {
    this.#toClient.resume();
  }

  /** The network breaks the connection; both ends notice. */
  reset(): void {
    const calls = [...this.#calls];
    this.#toServer.send(() => {
      for (const call of calls) call.giveUp();
      this.#scheduled.hungUp();
    });
    this.#break();
  }

  /** The member's process died. Replies from the rest of its current iteration are dropped. */
  lost(): void {
    for (const call of this.#calls) call.silence();
    this.#break();
  }

  #break(): void {
    const { world, stream } = this.#context;
    if (stream.chance(0.5)) this.#toClient.cut();
    world.after(stream.below(NOTICE_US), undefined, 'closed', () => {
      if (this.#over) return;
      this.#end();
      this.#closedByMember();
    });
  }

  #end(): void {
    this.#over = true;
    this.#toClient.cut();
    for (const call of [...this.#calls]) call.endAtClient(CONNECTION_LOST);
    this.#calls.clear();
  }
}

const NOTICE_US = 400_000;
const NOTHING = new Uint8Array(0);
const NO_LEADER: RpcError = { code: 14, message: 'etcdserver: no leader' };

interface CallLink {
  readonly connection: ClientConnection;
  readonly toServer: Pipe;
  readonly toClient: Pipe;
  readonly onServer: (run: () => void) => void;
  readonly ended: (error: RpcError | undefined) => void;
}

/** Both ends of one unary or streaming call. */
class ConnectionCall<Q = unknown, S = unknown> implements StreamCall<Q, S> {
  onResponse: (bytes: Uint8Array) => void = () => {};
  cancelled = false;
  readonly #rpc: Rpc<Q, S>;
  readonly #link: CallLink;
  readonly #cancelListeners: (() => void)[] = [];
  #onRequest: (request: Q) => void = () => {};
  #onHalfClose: () => void = () => {};
  #held: Uint8Array[] | undefined;
  #isHalfClosed = false;
  #serverOver = false;
  #clientOver = false;

  constructor(rpc: Rpc<Q, S>, link: CallLink) {
    this.#rpc = rpc;
    this.#link = link;
  }

  // ---- what handlers see --------------------------------------------------------------------

  get connection(): ClientConnection {
    return this.#link.connection;
  }

  metadata(): undefined {
    return undefined;
  }

  onCancelled(listener: () => void): void {
    this.#cancelListeners.push(listener);
  }

  onRequest(listener: (request: Q) => void): void {
    this.#onRequest = listener;
  }

  onHalfClose(listener: () => void): void {
    this.#onHalfClose = listener;
  }

  send(response: S, sent?: () => void): number {
    if (this.#serverOver) return 0;
    const bytes = encodeMessage(this.#rpc.response, response);
    this.#link.toClient.send(() => {
      if (sent !== undefined) this.#link.onServer(sent);
      if (!this.#clientOver) this.onResponse(bytes);
    });
    return bytes.length;
  }

  end(error?: RpcError): void {
    if (this.#serverOver) return;
    this.#serverOver = true;
    this.#link.toClient.send(() => this.endAtClient(error));
  }

  pause(): void {
    this.#held ??= [];
  }

  resume(): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    for (const bytes of held) this.request(bytes);
    if (this.#isHalfClosed && this.#held === undefined) this.#onHalfClose();
  }

  // ---- the member's half --------------------------------------------------------------------

  request(bytes: Uint8Array): void {
    if (this.#serverOver) return;
    if (this.#held !== undefined) this.#held.push(bytes);
    else this.#onRequest(this.#rpc.request.decode(bytes));
  }

  halfClosed(): void {
    this.#isHalfClosed = true;
    if (!this.#serverOver && this.#held === undefined) this.#onHalfClose();
  }

  answer(error: RpcError): void {
    this.end(error);
  }

  /** Completes a unary call successfully. */
  reply(deliver: () => void): void {
    if (this.cancelled) return;
    if (this.#serverOver) throw new Error(`${this.#rpc.path} is answered twice`);
    this.#serverOver = true;
    this.#link.toClient.send(() => {
      if (this.#clientOver) return;
      this.#clientOver = true;
      // As over gRPC, the call is over for the member once its reply has left.
      this.#link.onServer(() => this.giveUp());
      deliver();
    });
  }

  silence(): void {
    this.cancelled = true;
    this.#serverOver = true;
  }

  giveUp(): void {
    if (this.cancelled) return;
    this.cancelled = true;
    this.#serverOver = true;
    for (const listener of this.#cancelListeners) listener();
  }

  // ---- the client's half --------------------------------------------------------------------

  endAtClient(error: RpcError | undefined): void {
    if (this.#clientOver) return;
    this.#clientOver = true;
    this.#link.ended(error);
  }

  /** After cancelling, the client receives nothing more. */
  cancelFromClient(): void {
    if (this.#clientOver) return;
    this.#clientOver = true;
    this.#link.toServer.send(() => this.giveUp());
  }
}
