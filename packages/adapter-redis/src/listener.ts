import type { Socket } from 'node:net';
import {
  type Audit,
  describeSocket,
  type IsProtected,
  isTrustedSocket,
  type Listener,
  listenAll,
  type Secrets,
  type SecureAddress,
  SocketOutput,
} from '@lockstep/listener';
import {
  type Clock,
  type LockstepError,
  type Random,
  type Scheduler,
  type Timer,
  toByteString,
  utf8Bytes,
} from '@lockstep/model';
import type { ClientCounts, Replica, RequestMeter } from '@lockstep/replica';
import type { OwnPassword } from './local/door-session.ts';
import { RedisDoorCore } from './session/door.ts';
import { instanceDatabase } from './state/redlock.ts';
import type { Face, Wire } from './wire/wire.ts';

export interface RedisDoorOptions {
  readonly replica: Replica;
  /** `host:port` to listen on; port 0 lets the system choose. Any of the ports may be left out. */
  readonly address?: string | undefined;
  readonly secure?: SecureAddress | undefined;
  /** Ports that look like a Sentinel and like a node of a Redis Cluster. */
  readonly sentinelAddress?: string | undefined;
  readonly clusterAddress?: string | undefined;
  /** Ports that are instances of their own, for Redlock; the same number is the same instance at
   * every member. */
  readonly redlockAddresses?: readonly string[];
  /** Name of the master that Sentinels list; `mymaster` by default. */
  readonly sentinelName?: string;
  readonly clock: Clock;
  readonly random: Random;
  /** Password of the default user; left out or empty: none is asked for. */
  readonly requirepass?: string | Secrets;
  /** Whether any protocol requires authentication; see `mayAdminister`. Left out: none does. */
  readonly isProtected?: IsProtected | undefined;
  readonly audit?: Audit | undefined;
  readonly meter?: RequestMeter | undefined;
  /** Connections at a time; 10,000 by default. */
  readonly clientsMax?: number;
  /** End of the present call-back by default: one write per connection and turn. */
  readonly scheduler?: Scheduler;
  /** Receives redis.log of scripts (level 0 debug … 3 warning). */
  readonly log?: (level: number, text: string) => void;
}

/** A door that is open. */
export interface RedisDoor {
  /** `host:port` it listens on, the port as chosen. */
  readonly address: string;
  counts?(): ClientCounts;
  /** Takes nothing new, answers what is in flight and closes each connection behind its last
   * reply; done when the last one is gone, which a blocked client puts off for ever. */
  drain(done: () => void): void;
  close(done: () => void): void;
}

const CLIENTS_MAX = 10_000;
const PROBE_MS = 1000;
const nodeScheduler: Scheduler = { post: (callback) => process.nextTick(callback) };

/**
 * Opens the Redis port. Fails with ADDRESS_IN_USE or INVALID_OPTION; otherwise `done` gets the
 * open door.
 */
export function startRedisDoor(
  options: RedisDoorOptions,
  done: (error: LockstepError | undefined, door?: RedisDoor) => void,
): void {
  const {
    address,
    secure,
    sentinelAddress,
    clusterAddress,
    sentinelName,
    redlockAddresses = [],
  } = options;
  let core: RedisDoorCore | undefined;
  const facing = (face: Face, home?: number) => ({
    onSocket(socket: Socket): void {
      if (core === undefined) socket.destroy();
      else attach(core, socket, { face, ...(home !== undefined && { home }) });
    },
  });
  const at = (place: string | undefined, flag: string, face: Face) =>
    place === undefined ? [] : [{ address: place, flag, ...facing(face) }];
  const listeners = [
    ...at(address, '--listen-redis', 'standalone'),
    ...(secure === undefined
      ? []
      : [{ ...secure, flag: '--listen-redis-tls', ...facing('standalone') }]),
    ...at(sentinelAddress, '--listen-redis-sentinel', 'sentinel'),
    ...at(clusterAddress, '--listen-redis-cluster', 'cluster'),
    ...redlockAddresses.map((place, i) => ({
      address: place,
      flag: '--listen-redis-redlock',
      ...facing('standalone', instanceDatabase(i)),
    })),
  ];
  listenAll(listeners, (error, listener) => {
    if (listener === undefined) return done(error);
    core = new RedisDoorCore({
      replica: options.replica,
      clock: options.clock,
      random: options.random,
      scheduler: options.scheduler ?? nodeScheduler,
      password: passwordOf(options.requirepass ?? ''),
      isProtected: options.isProtected,
      audit: options.audit,
      meter: options.meter,
      port: listener.port,
      ...(sentinelName !== undefined && { sentinelName: toByteString(utf8Bytes(sentinelName)) }),
      clientsMax: options.clientsMax ?? CLIENTS_MAX,
      log: options.log ?? (() => {}),
    });
    return done(undefined, openDoor(listener, core));
  });
}

function passwordOf(given: string | Secrets): OwnPassword {
  const bytesOf = (text: string) => toByteString(utf8Bytes(text));
  return typeof given === 'string' ? bytesOf(given) : () => given.value.map(bytesOf);
}

function openDoor(listener: Listener, core: RedisDoorCore): RedisDoor {
  return {
    address: listener.address,
    counts: () => core.counts(),
    drain(done) {
      listener.close(done);
      core.drain();
    },
    close(done) {
      listener.close(done);
      core.close();
    },
  };
}

function attach(core: RedisDoorCore, socket: Socket, port: Pick<Wire, 'face' | 'home'>): void {
  const session = core.accept(wireOf(socket, port, core.door.clock));
  if (session === undefined) {
    socket.end('-ERR max number of clients reached\r\n');
    socket.on('error', () => socket.destroy());
    return;
  }
  socket.on('data', (chunk) => session.receive(chunk));
  // A client that has sent all may still be reading.
  socket.allowHalfOpen = true;
  socket.on('end', () => session.receivedAll());
  socket.on('drain', () => session.drained());
  // Its last reply is sent (QUIT): it is over, whatever its client still does.
  socket.on('finish', () => session.close());
  // The error itself says nothing that the close after it does not.
  socket.on('error', () => session.close());
  socket.on('close', () => session.close());
}

/** One literal: objects made by a spread that adds fields each have a shape of their own. */
function wireOf(socket: Socket, { face, home }: Pick<Wire, 'face' | 'home'>, clock: Clock): Wire {
  const output = new SocketOutput(socket);
  let probe: Timer | undefined;
  return {
    face,
    home,
    address: endpoint(socket.remoteAddress, socket.remotePort),
    localAddress: endpoint(socket.localAddress, socket.localPort),
    trusted: isTrustedSocket(socket),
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

/** A socket that is not read does not tell of its end; writing nothing to it does. */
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
  const host = (address ?? '').replace(/^::ffff:/, '');
  return host.includes(':') ? `[${host}]:${port ?? 0}` : `${host}:${port ?? 0}`;
}
