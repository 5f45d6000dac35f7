import { type ByteString, LeaseKind, type MemberId } from '@lockstep/model';
import type { ReplicaStatus } from '@lockstep/replica';
import type { MemberRecord } from '@lockstep/state-machine';
import { sha1 } from '../wire/sha1.ts';
import type { PortMode } from '../wire/wire.ts';
import type { ServerContext } from './client-session.ts';

/** Whether health checks must fail. As in Redis, a Sentinel passes them without a quorum. */
export const isCutOff = ({ quorum }: ServerContext, mode: PortMode): boolean =>
  mode !== 'sentinel' && quorum.isLost;

/** Whether the port serves clients that have not logged in. */
export const admitsGuests = (server: ServerContext, mode: PortMode): boolean =>
  mode === 'sentinel' && server.sentinelNoAuth === true;

/**
 * A member that is cut off reports as a replica whose link is down. In Cluster mode, every member
 * but the leader reports as a replica, and still accepts writes.
 */
export function isReplica(server: ServerContext, mode: PortMode): boolean {
  const { leader, member } = server.replica.status();
  return isCutOff(server, mode) || (mode === 'cluster' && leader !== member);
}

/** The master that a replica names. Undefined if it knows none. */
export function masterOfReplica(
  server: ServerContext,
  mode: PortMode,
): PublishedMember | undefined {
  if (isCutOff(server, mode)) return undefined;
  const { leader } = server.replica.status();
  return publishedMembers(server, 'redis-cluster').find(({ member }) => member === leader);
}

/** A member as Sentinel and Cluster clients see it. */
export interface PublishedMember {
  readonly member: MemberId;
  readonly host: ByteString;
  readonly port: number;
  readonly dataDirectory: MemberRecord['dataDirectory'];
}

/** 40 hex digits, always the same for a member. */
export const nodeId = ({ member, dataDirectory }: PublishedMember): ByteString =>
  sha1(`${member}:${dataDirectory}`);

/** This member's id, as the ports under `name` report it. */
export function ownNodeId(server: ServerContext, name: string): ByteString {
  const own = publishedMembers(server, name).find(({ member }) => member === server.replica.member);
  return own === undefined ? server.runId : nodeId(own);
}

/** Voters that publish an address under `name`: `redis`, `redis-sentinel` or `redis-cluster`. */
export function publishedMembers(server: ServerContext, name: string): PublishedMember[] {
  return server.replica.state
    .members()
    .filter(({ learner }) => !learner)
    .flatMap((record) => publishedMember(record, name));
}

/** The published members that can serve, as far as this member knows. None without a quorum. */
export function servingMembers(
  server: ServerContext,
  name: string,
  { peers }: ReplicaStatus,
): PublishedMember[] {
  const { replica } = server;
  if (!replica.inContact) return [];
  return publishedMembers(server, name).filter(({ member }) => {
    if (member === replica.member) return true;
    const hasLease = replica.state.leaseById(LeaseKind.Member, BigInt(member)) !== undefined;
    return hasLease && peers.find(({ id }) => id === member)?.connected !== false;
  });
}

function publishedMember(
  { id, addresses, dataDirectory }: MemberRecord,
  name: string,
): PublishedMember[] {
  const address = addresses[name];
  if (address === undefined) return [];
  const split = address.lastIndexOf(':');
  const host = address.slice(0, split).replace(/^\[|\]$/g, '');
  const port = Number(address.slice(split + 1));
  return [{ member: id, host, port, dataDirectory }];
}
