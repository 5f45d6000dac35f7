// Applies `access-rules.ts` to each new connection, and again to the open ones when a login is
// turned on or off.
import type { Socket } from 'node:net';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { unmappedIp } from '@lockstep/model';
import {
  type ClusterAccess,
  isAdministrator,
  mayJoinLockOf,
  mayReadAllOf,
  type PortAccess,
  placementRefusal,
  portRefusal,
} from './access-rules.ts';
import { callerOn, describeSocket } from './trust.ts';

/** Closing a connection takes far longer than judging it. */
const CLOSES_PER_ITERATION = 50;

export interface AccessPolicy {
  cluster(): ClusterAccess;
  /** False until the member has joined, and so knows the users and ACLs. */
  isInformed(): boolean;
  /** By the flag that sets the address. Undefined for a port that serves no data. */
  readonly ports: ReadonlyMap<string, PortAccess>;
  /** Without it, any client that may administer may also place a member. */
  readonly members?: {
    /** The protocols whose data a new member receives. */
    usedProtocols(): readonly string[];
    readonly needCertificate: boolean;
    couldJoinFrom(peerAddress: string): boolean;
  };
  /** It must bound what it logs. */
  onRefusal(text: string): void;
}

interface Admitted {
  readonly port: PortAccess;
  readonly refusal: string | undefined;
}

const UNPROTECTED: ClusterAccess = {
  namesAdministrators: false,
  requiresCertificates: false,
  logins: [],
  acls: [],
};

let policy: AccessPolicy | undefined;
const open = new Map<Socket, Admitted>();
const observers = new Set<() => void>();

/** It applies to the whole process, so that no adapter can leave a port out. Returns its end. */
export function enforceAccess(given: AccessPolicy): () => void {
  policy = given;
  return () => {
    policy = undefined;
  };
}

/** A server that enforces no policy knows of no login. */
export const clusterAccess = (): ClusterAccess => policy?.cluster() ?? UNPROTECTED;

/** Call it when `clusterAccess` has changed. Closes the connections with a new verdict. */
export async function reviewAccess(): Promise<void> {
  for (const observer of observers) observer();
  let cluster = clusterAccess();
  let closed = 0;
  for (const [socket, { port, refusal }] of open) {
    if (portRefusal(cluster, port, callerOn(socket)) === refusal) continue;
    socket.destroy();
    if (++closed % CLOSES_PER_ITERATION !== 0) continue;
    await nextIteration();
    cluster = clusterAccess();
  }
}

/** Calls back at each `reviewAccess`. Returns a way to cancel. */
export function observeAccess(observer: () => void): () => void {
  observers.add(observer);
  return () => observers.delete(observer);
}

/** The reason to refuse a new connection, if any. */
export function admit(socket: Socket, flag: string): string | undefined {
  const port = policy?.ports.get(flag);
  if (port === undefined) return undefined;
  const refusal = portRefusal(clusterAccess(), port, callerOn(socket));
  open.set(socket.on('close', forget), { port, refusal });
  // A socket that was reset, as by a load balancer's check, has no address and asks for nothing.
  if (refusal !== undefined && socket.remoteAddress !== undefined)
    policy!.onRefusal(`Refused ${describeSocket(socket)}: ${refusal}.`);
  return refusal;
}

function forget(this: Socket): void {
  open.delete(this);
}

/** Whether the client of a protocol's port is an administrator without a password. */
export function isTrustedSocket(socket: Socket): boolean {
  const cluster = clusterAccess();
  // A member that has not joined must assume that there are ACLs.
  const assumed = policy?.isInformed() === false ? { ...cluster, acls: ['unknown'] } : cluster;
  return isAdministrator(assumed, callerOn(socket));
}

/** Whether a client that may save a snapshot on its own port gets this protocol's data in it. */
export function mayReadProtocol(socket: Socket, protocol: string): boolean {
  const host = unmappedIp(socket.localAddress ?? '');
  const ports = [...(policy?.ports.values() ?? [])];
  return mayReadAllOf(clusterAccess(), protocol, callerOn(socket), host, ports);
}

/** Whether a client of another protocol's port may take a lock in this protocol too. */
export const mayLockIn = (socket: Socket, protocol: string): boolean =>
  mayJoinLockOf(clusterAccess(), protocol, callerOn(socket));

/** Why a client of `protocol` may not give a member this peer address. It logs the refusal. */
export function admitPlacement(
  socket: Socket,
  protocol: string,
  peerAddress: string,
  authenticated: boolean,
): string | undefined {
  if (policy?.members === undefined) return undefined;
  const { members } = policy;
  const refusal = placementRefusal({
    unreadable: members
      .usedProtocols()
      .filter((name) => name !== protocol && !mayReadProtocol(socket, name)),
    needsCertificate: members.needCertificate,
    authenticated,
    couldJoin: members.couldJoinFrom(peerAddress),
  });
  if (refusal !== undefined) policy.onRefusal(`Refused ${describeSocket(socket)}: ${refusal}.`);
  return refusal;
}
