import type { Socket } from 'node:net';
import {
  type Audit,
  type Credentials,
  certificateNameOf,
  closeWhenVanished,
  describeSocket,
  type IsProtected,
  isAdministratorSocket,
  isTrustedSocket,
  type Listener,
  listenAll,
  mayLockIn,
  onDismissal,
  type Secrets,
  type SecureAddress,
  SocketOutput,
  type StartGate,
  turnAway,
} from '@lockstep/listener';
import {
  type Clock,
  type LockstepError,
  type Random,
  type Scheduler,
  type Timer,
  toByteString,
  unmappedIp,
  utf8Bytes,
} from '@lockstep/model';
import type {
  ClientCounts,
  LockJournal,
  Replica,
  RequestMeter,
  UnqueuedWaiter,
} from '@lockstep/replica';
import type { OwnPassword } from './local/client-session.ts';
import type { RedisProxy } from './migration/index.ts';
import { keepAliveMs } from './session/idle-connections.ts';
import { RedisServer } from './session/server.ts';
import { instanceDatabase } from './state/redlock.ts';
import type { PortMode, Wire } from './wire/wire.ts';

/** `host:port`. A port with credentials uses TLS. */
type PortAddress =
  string | { readonly address: string; readonly credentials?: Credentials | undefined };

export interface RedisServerOptions {
  readonly replica: Replica;
  /** `host:port` to listen on; port 0 lets the system choose. Any of the ports may be left out. */
  readonly address?: string | undefined;
  readonly secure?: SecureAddress | undefined;
  /** Ports in Sentinel mode and in Cluster mode. */
  readonly sentinelAddress?: PortAddress | undefined;
  readonly clusterAddress?: PortAddress | undefined;
  /**
   * Ports that act as independent Redis instances, for Redlock. The same index is the same instance
   * on every member.
   */
  readonly redlockAddresses?: readonly PortAddress[];
  /** Name of the master that Sentinels list; `mymaster` by default. */
  readonly sentinelName?: string;
  /** The Sentinel port names the master to clients that have not logged in. */
  readonly sentinelNoAuth?: boolean;
  /** What CONFIG GET reports. The listener's access rules enforce it. */
  readonly protectedMode?: boolean;
  /** The ports refuse connections until it opens. */
  readonly startGate?: StartGate | undefined;
  readonly clock: Clock;
  readonly random: Random;
  /** Password of the default user. If absent or empty, none is required. */
  readonly requirepass?: string | Secrets;
  /** Whether any protocol requires authentication; see `mayAdminister`. Default: none does. */
  readonly isProtected?: IsProtected | undefined;
  readonly audit?: Audit | undefined;
  readonly meter?: RequestMeter | undefined;
  /** For LOCK HISTORY. Without it, the server remembers the latest changes in memory. */
  readonly journal?: LockJournal | undefined;
  /** Without it, clients' writes are refused while the cluster forwards to another Redis. */
  readonly forwarder?: RedisProxy | undefined;
  /** Maximum number of open connections; 10,000 by default. */
  readonly clientsMax?: number;
  /** Schedules socket writes; `process.nextTick` by default, which batches a callback's replies. */
  readonly scheduler?: Scheduler;
  /** Receives redis.log of scripts (level 0 debug … 3 warning). */
  readonly log?: (level: number, text: string) => void;
}

/** A running Redis server. */
export interface RedisServerHandle {
  /** The `host:port` that it listens on, with the actual port. */
  readonly address: string;
  counts?(): ClientCounts;
  /** The locks for which clients poll or subscribe, by the inspector's keys. */
  awaitedLocks?(): Iterable<string>;
  unqueuedWaiters?(): Iterable<UnqueuedWaiter>;
  /** Call it first in a shutdown, so that Sentinel clients are sent to another member. */
  markStopping?(): void;
  /**
   * Stops accepting requests, and closes each connection after its last reply. Calls `done` when
   * all are closed, which a blocked client can delay forever.
   */
  drain(done: () => void): void;
  /** During a drain: workers have time left to record jobs, or the old server may answer. */
  isBusy?(): boolean;
  close(done: () => void): void;
}

const CLIENTS_MAX = 10_000;
const TOO_MANY_CLIENTS = '-ERR max number of clients reached\r\n';
const PROBE_MS = 1000;
const nodeScheduler: Scheduler = { post: (callback) => process.nextTick(callback) };

/** Opens the Redis ports. `done` gets the server, or ADDRESS_IN_USE or INVALID_OPTION. */
export function startRedisServer(
  options: RedisServerOptions,
  done: (error: LockstepError | undefined, server?: RedisServerHandle) => void,
): void {
  const {
    address,
    secure,
    sentinelAddress,
    clusterAddress,
    sentinelName,
    redlockAddresses = [],
  } = options;
  let core: RedisServer | undefined;
  const onRefusal = (): void => {
    if (core !== undefined) core.context.statistics.rejectedConnections++;
  };
  const inMode = (mode: PortMode, home?: number) => ({
    whenFull: { reply: TOO_MANY_CLIENTS, onRefusal },
    onRefused: (socket: Socket, reason: string) => turnAway(socket, `-DENIED ${reason}\r\n`),
    onSocket(socket: Socket): void {
      if (core === undefined) socket.destroy();
      else attach(core, socket, { mode, ...(home !== undefined && { home }) }, options.forwarder);
    },
  });
  const at = (given: PortAddress | undefined, flag: string, mode: PortMode, home?: number) =>
    given === undefined
      ? []
      : [
          {
            ...(typeof given === 'string' ? { address: given } : given),
            flag,
            startGate: options.startGate,
            ...inMode(mode, home),
          },
        ];
  const listeners = [
    ...at(address, '--listen-redis', 'standalone'),
    ...at(secure, '--listen-redis-tls', 'standalone'),
    ...at(sentinelAddress, '--listen-redis-sentinel', 'sentinel'),
    ...at(clusterAddress, '--listen-redis-cluster', 'cluster'),
    ...redlockAddresses.flatMap((one, i) =>
      at(one, '--listen-redis-redlock', 'standalone', instanceDatabase(i)),
    ),
  ];
  const isSentinelSecure = typeof sentinelAddress === 'object' && sentinelAddress.credentials;
  const isMasterSecure = secure && (isSentinelSecure || address === undefined);
  listenAll(listeners, (error, listener) => {
    if (listener === undefined) return done(error);
    core = new RedisServer({
      replica: options.replica,
      clock: options.clock,
      random: options.random,
      scheduler: options.scheduler ?? nodeScheduler,
      password: passwordOf(options.requirepass ?? ''),
      isProtected: options.isProtected,
      audit: options.audit,
      meter: options.meter,
      journal: options.journal,
      port: listener.port,
      ...(sentinelName !== undefined && { sentinelName: toByteString(utf8Bytes(sentinelName)) }),
      sentinelNoAuth: options.sentinelNoAuth,
      protectedMode: options.protectedMode,
      masterPort: isMasterSecure ? 'redis-tls' : 'redis',
      hasMixedTls: Boolean(isMasterSecure) !== Boolean(isSentinelSecure),
      clientsMax: options.clientsMax ?? CLIENTS_MAX,
      log: options.log ?? (() => {}),
    });
    options.forwarder?.serve(core);
    return done(undefined, handleOf(listener, core, options.forwarder));
  });
}

function passwordOf(given: string | Secrets): OwnPassword {
  const bytesOf = (text: string) => toByteString(utf8Bytes(text));
  return typeof given === 'string' ? bytesOf(given) : () => given.value.map(bytesOf);
}

function handleOf(
  listener: Listener,
  core: RedisServer,
  forwarder?: RedisProxy,
): RedisServerHandle {
  return {
    address: listener.address,
    counts: () => core.counts(),
    awaitedLocks: () => core.awaitedLocks(),
    unqueuedWaiters: () => core.unqueuedWaiters(),
    markStopping: () => core.markStopping(),
    drain(done) {
      listener.close(done);
      core.drain();
    },
    isBusy: () => core.isInGrace || forwarder?.isActive === true,
    close(done) {
      core.close();
      listener.close(done, 'destroy');
    },
  };
}

const UNFORWARDED = '-ERR this port is closed while Lockstep forwards to another Redis\r\n';

function attach(
  core: RedisServer,
  socket: Socket,
  port: Pick<Wire, 'mode' | 'home'>,
  forwarder: RedisProxy | undefined,
): void {
  const server = forwarder?.isActive && port.mode !== 'sentinel' ? forwarder : core;
  const isClosed = server !== core && (port.mode === 'cluster' || port.home !== undefined);
  const session = isClosed ? undefined : server.accept(wireOf(socket, port, core.context.clock));
  if (session === undefined) {
    socket.end(isClosed ? UNFORWARDED : TOO_MANY_CLIENTS);
    socket.on('error', () => socket.destroy());
    socket.resume();
    return;
  }
  closeWhenVanished(socket, () =>
    'keepAliveMs' in session ? session.keepAliveMs : keepAliveMs(session),
  );
  if (server === core) onDismissal(socket, () => session.end());
  if ('flow' in session) session.flow.client.mayHangUp = true;
  socket.on('data', (chunk: Buffer) => session.receive(chunk));
  // A client that has half-closed may still be reading.
  socket.allowHalfOpen = true;
  socket.on('end', () => session.receivedAll());
  socket.on('drain', () => session.drained());
  // The last reply is sent (QUIT), so close the session without waiting for the client.
  socket.on('finish', () => session.close());
  socket.on('error', () => session.disconnected());
  socket.on('close', () => session.disconnected());
}

/** Uses one literal: a spread that adds fields would give each object its own V8 shape. */
function wireOf(socket: Socket, { mode, home }: Pick<Wire, 'mode' | 'home'>, clock: Clock): Wire {
  const output = new SocketOutput(socket);
  let probe: Timer | undefined;
  return {
    mode,
    home,
    address: endpoint(socket.remoteAddress, socket.remotePort),
    localAddress: endpoint(socket.localAddress, socket.localPort),
    isTrusted: () => isTrustedSocket(socket),
    mayLockIn: (protocol) => mayLockIn(socket, protocol),
    certificateName: certificateNameOf(socket),
    isAdministrator: isAdministratorSocket(socket),
    origin: () => describeSocket(socket),
    write: (bytes) => output.write([bytes]),
    end: () => output.end(),
    destroy: () => socket.destroy(),
    pause() {
      socket.pause();
      probe = probeWhileUnread(socket, clock);
    },
    resume() {
      probe?.cancel();
      socket.resume();
    },
    unsentBytes: () => output.unsentBytes,
  };
}

/** A paused socket does not report a reset, but an empty write to it does. */
function probeWhileUnread(socket: Socket, clock: Clock): Timer {
  const probe = () => {
    if (socket.writable && socket.writableLength === 0) socket.write('');
    timer = clock.setTimer(PROBE_MS, probe);
  };
  let timer = clock.setTimer(PROBE_MS, probe);
  const cancel = () => {
    timer.cancel();
    socket.off('close', cancel);
  };
  socket.on('close', cancel);
  return { cancel };
}

function endpoint(address: string | undefined, port: number | undefined): string {
  const host = unmappedIp(address ?? '');
  return host.includes(':') ? `[${host}]:${port ?? 0}` : `${host}:${port ?? 0}`;
}
