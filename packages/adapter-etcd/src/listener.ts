import type { Server as HttpServer } from 'node:http';
import type { Socket } from 'node:net';
import {
  type Credentials,
  type Listener,
  listenAll,
  onDismissal,
  type StartGate,
} from '@lockstep/listener';
import type { LockstepError } from '@lockstep/model';
import type { ClientCounts, Replica } from '@lockstep/replica';
import { isOnlyGreeting } from './http2/greeting.ts';
import { type JwtOptions, JwtTokens } from './local/auth/jwt-tokens.ts';
import { timed } from './local/call-times.ts';
import { WatchHub } from './local/hub.ts';
import { LeaderMonitor } from './local/leader-monitor.ts';
import { DEFAULT_SETTINGS, EtcdServer, type EtcdServerSettings } from './local/server.ts';
import { routes } from './services/routes.ts';
import { onceStarted } from './session/call-checks.ts';
import { register } from './session/connections.ts';
import { Gateway } from './session/gateway/gateway.ts';
import { acceptWebSockets } from './session/gateway/web-socket.ts';
import { GrpcMethods, type GrpcTransport } from './session/grpc/methods.ts';
import { createShared, type Shared } from './session/grpc/peer.ts';
import { GrpcServer } from './session/grpc-server.ts';
import { createHttpServer, type MetricsSource } from './session/http.ts';
import { type EtcdPorts, rpcError } from './wire/call.ts';
import type { ClientConnection } from './wire/connection.ts';

export interface EtcdAddress {
  readonly address: string;
  readonly credentials?: Credentials | undefined;
}

export interface EtcdServerOptions {
  readonly replica: Replica;
  readonly ports: EtcdPorts;
  /** `host:port`, where port 0 takes a free one, or `unix://PATH`. */
  readonly address: string;
  /** Default: plain TCP. */
  readonly credentials?: Credentials | undefined;
  /** More addresses of the same server. */
  readonly others?: readonly EtcdAddress[];
  /** Addresses that serve only metrics and health. */
  readonly metricsAddresses?: readonly EtcdAddress[];
  readonly settings?: Partial<EtcdServerSettings>;
  /** The gRPC implementation. Default: `builtin`. */
  readonly grpc?: 'builtin' | 'grpc-js' | undefined;
  /** Signed tokens instead of simple ones. */
  readonly jwt?: JwtOptions | undefined;
  /** The source of /metrics. Without it, that path returns 404. */
  readonly metrics?: MetricsSource;
}

export interface EtcdServerHandle {
  readonly port: number;
  counts?(): ClientCounts;
  /**
   * Refuses new calls, ends streams with etcd's "server stopped", and answers calls in flight.
   * Calls `done` when the last connection has closed.
   */
  drain(done: () => void): void;
  /** Closes every connection, and calls `done` when the server has stopped. */
  close(done: () => void): void;
}

/**
 * A client that sends nothing for this long is disconnected. It is as long as in etcd, because
 * proxies and pools connect ahead of their first request.
 */
const FIRST_BYTES_TIMEOUT_MS = 300_000;
const IDLE_CHECK_MS = 50;
/** The first bytes of HTTP/2. Any other connection is HTTP/1. */
const PREFACE_START = 'PRI';
type Protocol = 'http' | 'http2';

/**
 * Serves gRPC and HTTP/1 on one port. As in etcd, the first bytes of a connection select the
 * protocol. Fails with ADDRESS_IN_USE.
 */
export function startEtcdServer(
  options: EtcdServerOptions,
  done: (error: LockstepError | Error | undefined, handle?: EtcdServerHandle) => void,
): void {
  if (options.grpc !== 'grpc-js') {
    start(options, GrpcServer, done);
    return;
  }
  // Loaded only when selected. `start` runs outside the promise, so that its errors are thrown.
  import('./session/grpc-js/server.ts').then(
    ({ GrpcJsServer }) => queueMicrotask(() => start(options, GrpcJsServer, done)),
    (error: Error) =>
      done(new Error(`Cannot load @grpc/grpc-js for --etcd-grpc: ${error.message}`)),
  );
}

function start(
  options: EtcdServerOptions,
  Transport: new (methods: GrpcMethods, shared: Shared) => GrpcTransport,
  done: Parameters<typeof startEtcdServer>[1],
): void {
  const hub = new WatchHub(options.replica);
  const settings = { ...DEFAULT_SETTINGS, ...options.settings };
  const { replica, ports, jwt } = options;
  const tokens = jwt && new JwtTokens(replica, ports.clock, jwt);
  const server = new EtcdServer(replica, ports, settings, hub, tokens);
  const monitor = new LeaderMonitor(server);
  const all = routes(server).map((route) => onceStarted(server, route));
  const served = settings.timesCalls
    ? all.map((route) => timed(route, ports.clock, server.callTimes))
    : all;
  const grpc = new Transport(new GrpcMethods(server, monitor, served), createShared());
  const gateway = new Gateway(server, monitor, served);
  const http = createHttpServer(server, gateway, options.metrics);
  acceptWebSockets(http, server, gateway);
  const bare = createHttpServer(server, undefined, options.metrics);
  const connections = new Connections(server, grpc, { http, bare });
  const close = (closed: () => void): void => {
    monitor.close();
    hub.close();
    server.passwords.close();
    connections.close(closed);
  };
  const drain = (drained: () => void): void => {
    connections.drain(drained);
    for (const stream of [...server.streams]) stream.end(rpcError('SERVER_STOPPED'));
  };
  const counts = (): ClientCounts => ({
    connections: connections.size,
    watches: hub.size,
    watchesBehind: hub.behind,
  });
  connections.listen(options, (error, port) => {
    if (error !== undefined) close(() => done(error));
    else done(undefined, { port, counts, drain, close });
  });
}

/**
 * ALPN protocols in order of preference. gRPC clients offer only HTTP/2. Clients that offer both
 * (curl, browsers) want the paths that are served over HTTP/1.
 */
const TLS_PROTOCOLS = ['http/1.1', 'h2'];

interface HttpServers {
  readonly http: HttpServer;
  /** Serves only metrics and health. */
  readonly bare: HttpServer;
}

/** Gives each connection to the server of its protocol. */
class Connections {
  readonly #server: EtcdServer;
  readonly #grpc: GrpcTransport;
  readonly #servers: HttpServers;
  readonly #sockets = new Set<Socket>();
  /** Connections that have not yet shown their protocol. */
  readonly #silent = new Set<Socket>();
  #idleTimer: NodeJS.Timeout | undefined;
  #listener: Listener | undefined;

  constructor(server: EtcdServer, grpc: GrpcTransport, servers: HttpServers) {
    this.#server = server;
    this.#grpc = grpc;
    this.#servers = servers;
  }

  get size(): number {
    return this.#sockets.size;
  }

  listen(
    { address, credentials, others = [], metricsAddresses = [] }: EtcdServerOptions,
    done: (error: LockstepError | undefined, port: number) => void,
  ): void {
    const accept = (socket: Socket, refusal?: string): void => {
      this.#admit(socket);
      const connection = register(this.#server, socket);
      connection.refusal = refusal;
      this.#silent.add(socket);
      socket.once('close', () => this.#silent.delete(socket));
      detectProtocol(socket, this.#server.settings.startGate, (protocol) => {
        this.#silent.delete(socket);
        if (protocol === 'http2') this.#acceptGrpc(socket, connection);
        else this.#servers.http.emit('connection', socket);
      });
    };
    const acceptBare = (socket: Socket): void => {
      this.#admit(socket);
      this.#servers.bare.emit('connection', socket);
    };
    const clients = [{ address, credentials }, ...others].map((one) => ({
      ...one,
      flag: '--listen-etcd',
      protocols: TLS_PROTOCOLS,
      onSocket: accept,
      onRefused: accept,
    }));
    const metrics = metricsAddresses.map((one) => ({
      ...one,
      flag: '--listen-metrics',
      onSocket: acceptBare,
    }));
    listenAll([...clients, ...metrics], (error, listener) => {
      this.#listener = listener;
      done(error, listener?.port ?? 0);
    });
  }

  #acceptGrpc(socket: Socket, connection: ClientConnection): void {
    const drain = this.#grpc.accept(socket, connection);
    onDismissal(socket, () => {
      drain();
      for (const stream of connection.streams ?? []) stream.end(rpcError('SERVER_STOPPED'));
    });
  }

  #admit(socket: Socket): void {
    this.#sockets.add(socket);
    socket.once('close', () => this.#sockets.delete(socket));
  }

  drain(done: () => void): void {
    this.#listener?.close(done);
    this.#grpc.drain();
    const servers: HttpServer[] = Object.values(this.#servers);
    for (const server of servers) server.close();
    for (const socket of this.#silent) socket.destroy();
    // Idle HTTP connections have no timeout, so each is closed once its last response has left.
    this.#idleTimer ??= setInterval(() => {
      for (const server of servers) server.closeIdleConnections();
      if (this.#sockets.size === 0) clearInterval(this.#idleTimer);
    }, IDLE_CHECK_MS).unref();
  }

  close(done: () => void): void {
    for (const server of Object.values(this.#servers)) server.close();
    if (this.#listener === undefined) done();
    else this.#listener.close(done, 'destroy');
    for (const socket of this.#sockets) socket.destroy();
  }
}

/**
 * Peeks at the first bytes. Calls `answer` once, unless the socket fails or times out.
 *
 * An HTTP/2 connection waits here for the gate. gRPC libraries use their other addresses until they
 * get this server's settings. A client that sends a call without them is let in at once: an unread
 * call would later look newer than it is, and could end a newer hold.
 */
function detectProtocol(
  socket: Socket,
  gate: StartGate | undefined,
  answer: (protocol: Protocol) => void,
): void {
  const giveUp = (): void => void socket.destroy();
  socket.on('error', giveUp);
  socket.setTimeout(FIRST_BYTES_TIMEOUT_MS, giveUp);
  let head: Buffer = Buffer.alloc(0);
  const look = (): void => {
    const chunk: Buffer | null = socket.read();
    if (chunk !== null) head = head.length === 0 ? chunk : Buffer.concat([head, chunk]);
    if (socket.destroyed || socket.readableEnded) return;
    const start = head.toString('latin1', 0, PREFACE_START.length);
    if (start !== PREFACE_START && PREFACE_START.startsWith(start)) return;
    const protocol = start === PREFACE_START ? 'http2' : 'http';
    if (protocol === 'http2' && gate?.isOpen === false && isOnlyGreeting(head)) return;
    stopWaiting?.();
    socket.off('readable', look);
    socket.setTimeout(0, undefined);
    socket.off('timeout', giveUp);
    socket.unshift(head);
    answer(protocol);
  };
  const stopWaiting = gate?.isOpen === false ? gate.whenOpen(look) : undefined;
  if (stopWaiting !== undefined) socket.once('close', stopWaiting);
  socket.on('readable', look);
}
