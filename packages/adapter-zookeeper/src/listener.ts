import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import {
  admitPlacement,
  certificateNameOf,
  distinguishedNameOf,
  isAdministratorSocket,
  isTrustedSocket,
  type Listener,
  type ListenOptions,
  listenAll,
  onDismissal,
  type SecureAddress,
  SocketOutput,
} from '@lockstep/listener';
import type { LockstepError, Scheduler } from '@lockstep/model';
import { unmappedIp } from '@lockstep/model';
import { startAdminServers } from './admin/admin-server.ts';
import { ZookeeperServer } from './core.ts';
import { type ClientAuth, resolveSettings, type ZookeeperServerOptions } from './local/settings.ts';
import type { Server } from './session/server.ts';
import type { Session } from './session/session.ts';
import { subjectNames } from './wire/subject-name.ts';
import type { Wire } from './wire/wire.ts';

/** Gauges, and counters since the server started. */
export interface ZookeeperServerCounts {
  readonly connections: number;
  readonly watches: number;
  readonly outstandingRequests: number;
  readonly received: number;
  readonly sent: number;
  readonly authFailures: number;
}

export interface ZookeeperServerHandle {
  /** The `host:port` that it listens on, with the actual port if 0 was requested. */
  readonly address: string;
  counts(): ZookeeperServerCounts;
  /**
   * Stops accepting requests, and closes each connection after its last reply. Sessions stay alive
   * and move to other members. Calls `done` when the last connection has closed.
   */
  drain(done: () => void): void;
  close(done: () => void): void;
}

/** Runs after the current callback, so all frames of one read or apply pass go out in one write. */
const nodeScheduler: Scheduler = { post: (callback) => process.nextTick(callback) };

/** Opens the ZooKeeper port. Fails with ADDRESS_IN_USE or INVALID_OPTION. */
export function startZookeeperServer(
  options: ZookeeperServerOptions,
  done: (error: LockstepError | undefined, server?: ZookeeperServerHandle) => void,
): void {
  const { address, clientAuth = 'need' } = options;
  const secure = options.secure && securePort(options.secure, clientAuth);
  let server: Server | undefined;
  const onSocket = (socket: Socket): void => {
    if (server === undefined || (clientAuth === 'want' && hasUntrustedCertificate(socket)))
      socket.destroy();
    else attach(server, socket, clientAuth);
  };
  const onHandshake: ListenOptions['onHandshake'] = (step) => {
    if (server !== undefined) server.statistics.tlsHandshakes[step]++;
  };
  const onRefusal = (): void => {
    if (server !== undefined) server.statistics.connectionsRejected++;
  };
  const shared = { onSocket, whenFull: { onRefusal } };
  const listeners = [
    ...(address === undefined ? [] : [{ address, flag: '--listen-zookeeper', ...shared }]),
    ...(secure === undefined
      ? []
      : [{ ...secure, flag: '--listen-zookeeper-tls', ...shared, onHandshake }]),
  ];
  listenAll(listeners, (error, listener) => {
    if (listener === undefined) return done(error);
    const opened = new ZookeeperServer(resolveSettings(options, nodeScheduler, listener.port));
    server = opened;
    return startAdminServers(opened, options, (failure, admin) => {
      if (failure === undefined) done(undefined, handleOf(listener, opened, admin));
      else handleOf(listener, opened, []).close(() => done(failure));
    });
  });
}

function securePort(secure: SecureAddress, clientAuth: ClientAuth): SecureAddress {
  const { address, credentials } = secure;
  if (clientAuth === 'need' || !credentials.asksClients) return secure;
  return { address, credentials: credentials.withOptionalCertificate() };
}

const hasUntrustedCertificate = (socket: Socket): boolean =>
  socket instanceof TLSSocket && !socket.authorized && distinguishedNameOf(socket) !== undefined;

function handleOf(
  listener: Listener,
  server: Server,
  admin: readonly Listener[],
): ZookeeperServerHandle {
  const closePorts = (done: () => void, connections?: 'destroy'): void => {
    for (const http of admin) http.close(() => {});
    listener.close(done, connections);
  };
  return {
    address: listener.address,
    counts: () => ({
      connections: server.connections.size,
      watches: server.watches.size,
      outstandingRequests: server.statistics.outstanding,
      received: server.statistics.received,
      sent: server.statistics.sent,
      authFailures: server.statistics.authFailures,
    }),
    drain(done) {
      closePorts(done);
      server.drain();
    },
    close(done) {
      server.close();
      closePorts(done, 'destroy');
    },
  };
}

function attach(server: Server, socket: Socket, clientAuth: ClientAuth): void {
  const session: Session | undefined = server.accept(wireOf(socket, clientAuth));
  if (session === undefined) {
    socket.destroy();
    return;
  }
  onDismissal(socket, () => session.drain());
  socket.on('data', (chunk: Buffer) => session.receive(chunk));
  socket.on('drain', () => session.drained());
  // A socket error is handled like any other disconnect.
  socket.on('error', () => session.close());
  socket.on('close', () => session.hungUp());
}

/** The last spelling is OpenSSL's, which stored ACLs can have. */
function namesOf(socket: TLSSocket): string[] {
  const raw = socket.getPeerCertificate()?.raw;
  if (raw === undefined) return [];
  return [...subjectNames(raw), distinguishedNameOf(socket) ?? []].flat();
}

function wireOf(socket: Socket, clientAuth: ClientAuth): Wire {
  const output = new SocketOutput(socket);
  const isVerified = socket instanceof TLSSocket && socket.authorized && clientAuth !== 'none';
  const [certificateName, ...certificateAliases] = isVerified ? namesOf(socket) : [];
  return {
    address: unmappedIp(socket.remoteAddress ?? ''),
    port: socket.remotePort ?? 0,
    isSecure: socket instanceof TLSSocket,
    isTrusted: () => isTrustedSocket(socket),
    mayPlaceMember: (address, authenticated) =>
      admitPlacement(socket, 'zookeeper', address, authenticated) === undefined,
    certificateName,
    certificateAliases,
    commonName: isVerified ? certificateNameOf(socket) : undefined,
    isAdministrator: isAdministratorSocket(socket),
    write: (chunks) => output.write(chunks),
    end: () => output.end(),
    allowHalfOpen() {
      socket.allowHalfOpen = true;
    },
    destroy: () => socket.destroy(),
    pause: () => socket.pause(),
    resume: () => socket.resume(),
    unsentBytes: () => output.unsentBytes,
  };
}
