// Applies `access-rules.ts` to each new connection, and again to the open ones when a login is
// turned on or off.
import type { Socket } from 'node:net';
import { unmappedIp } from '@lockstep/model';
import {
  type ClusterAccess,
  isAdministrator,
  isSecured,
  mayReadAllOf,
  type PortAccess,
  portRefusal,
} from './access-rules.ts';
import { isOwnUser } from './local-user.ts';
import { callerOn, clusterAccess, describeSocket, setClusterAccess, setTrust } from './trust.ts';

const CHECK_MS = 100;

export interface AccessPolicy {
  cluster(): ClusterAccess;
  /** False until the member has joined, and so knows the users and ACLs. */
  isInformed(): boolean;
  /** By the flag that sets the address. Undefined for a port that serves no data. */
  readonly ports: ReadonlyMap<string, PortAccess>;
  /** It must bound what it logs. */
  onRefusal(text: string): void;
}

interface Admitted {
  readonly port: PortAccess;
  readonly refusal: string | undefined;
}

let policy: AccessPolicy | undefined;
const open = new Map<Socket, Admitted>();
const observers = new Set<() => void>();

/** It applies to the whole process, so that no adapter can leave a port out. Returns its end. */
export function enforceAccess(given: AccessPolicy): () => void {
  policy = given;
  setClusterAccess(given.cluster);
  let seen = '';
  const checks = setInterval(() => {
    const now = JSON.stringify(assumedAccess());
    if (now === seen) return;
    seen = now;
    for (const [socket, { port, refusal }] of open) {
      decide(socket, port, (latest) => latest === refusal || socket.destroy());
    }
    for (const observer of observers) observer();
  }, CHECK_MS).unref();
  return () => {
    clearInterval(checks);
    policy = undefined;
    setClusterAccess(undefined);
  };
}

/** Calls back soon after a login or ACL has changed who administers. Returns a way to cancel. */
export function observeAccess(observer: () => void): () => void {
  observers.add(observer);
  return () => observers.delete(observer);
}

/** A member that has not joined must assume that there are ACLs. */
const assumedAccess = (): ClusterAccess =>
  policy!.isInformed() ? clusterAccess() : { ...clusterAccess(), acls: ['unknown'] };

/** Calls `done` with the reason to refuse, if any. It may wait, and then skips a closed socket. */
export function admit(socket: Socket, flag: string, done: (refusal?: string) => void): void {
  const port = policy?.ports.get(flag);
  if (port === undefined) {
    done();
    return;
  }
  decide(socket, port, (refusal) => {
    open.set(socket.on('close', forget), { port, refusal });
    // A socket that was reset, as by a load balancer's check, has no address and asks for nothing.
    if (refusal !== undefined && socket.remoteAddress !== undefined)
      policy!.onRefusal(`Refused ${describeSocket(socket)}: ${refusal}.`);
    done(refusal);
  });
}

function forget(this: Socket): void {
  open.delete(this);
}

function decide(socket: Socket, port: PortAccess, done: (refusal?: string) => void): void {
  const judge = (): string | undefined => {
    const caller = callerOn(socket);
    setTrust(socket, isAdministrator(assumedAccess(), caller));
    return portRefusal(clusterAccess(), port, caller);
  };
  // The look-up reads a row for each socket of the machine, so only a refusal is worth the wait.
  if (judge() === undefined) done();
  else onceUserIsKnown(socket, () => done(judge()));
}

/**
 * `admit` does not find out which user has connected. Await this before you refuse a request for
 * lack of trust, and then ask `isTrustedSocket` again.
 */
export async function learnTrust(socket: Socket): Promise<void> {
  if (!open.has(socket) || clusterAccess().namesAdministrators) return;
  if (await isOwnUser(socket)) setTrust(socket, isAdministrator(assumedAccess(), callerOn(socket)));
}

function onceUserIsKnown(socket: Socket, done: () => void): void {
  if (!callerOn(socket).isLocal) {
    done();
    return;
  }
  const ignore = (): void => {};
  socket.on('error', ignore);
  void isOwnUser(socket).then(() => {
    if (socket.destroyed) return;
    socket.off('error', ignore);
    done();
  });
}

/** For a port that calls `isTrustedSocket` for each request, instead of `admit`. */
export function onceTrustIsKnown(socket: Socket, done: () => void): void {
  const cluster = clusterAccess();
  if (isSecured(cluster) && !cluster.namesAdministrators) onceUserIsKnown(socket, done);
  else done();
}

/** Whether a client that may save a snapshot on its own port gets this protocol's data in it. */
export async function mayReadProtocol(socket: Socket, protocol: string): Promise<boolean> {
  await isOwnUser(socket);
  const host = unmappedIp(socket.localAddress ?? '');
  const ports = [...(policy?.ports.values() ?? [])];
  return mayReadAllOf(clusterAccess(), protocol, callerOn(socket), host, ports);
}
