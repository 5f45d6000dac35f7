import { type ByteString, type Clock, LeaseKind, type MemberId } from '@lockstep/model';
import type { Replica, ReplicaStatus } from '@lockstep/replica';
import { ELECTION_TIMEOUT_OPTION, type MemberRecord } from '@lockstep/state-machine';
import { sha1 } from '../wire/sha1.ts';
import type { PortMode } from '../wire/wire.ts';
import type { QuorumWatch } from './quorum-watch.ts';

/** The part of `ServerContext` that describes the members. */
export interface ModeContext {
  readonly replica: Replica;
  readonly clock: Clock;
  readonly quorum: QuorumWatch;
  readonly runId: ByteString;
  readonly sentinelNoAuth?: boolean | undefined;
  readonly hasMixedTls?: boolean | undefined;
}

/** Whether the port shows that the quorum is lost. As in Redis, a Sentinel never does. */
export const isCutOff = ({ quorum }: ModeContext, mode: PortMode): boolean =>
  mode !== 'sentinel' && quorum.isLost;

/** Whether the port serves clients that have not logged in. */
export const admitsGuests = (server: ModeContext, mode: PortMode): boolean =>
  mode === 'sentinel' && server.sentinelNoAuth === true;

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
export function ownNodeId(server: ModeContext, name: string): ByteString {
  const own = publishedMembers(server, name).find(({ member }) => member === server.replica.member);
  return own === undefined ? server.runId : nodeId(own);
}

/** Voters that publish an address under `name`: `redis`, `redis-sentinel` or `redis-cluster`. */
export function publishedMembers(server: ModeContext, name: string): PublishedMember[] {
  return server.replica.state
    .members()
    .filter(({ learner }) => !learner)
    .flatMap((record) => publishedMember(record, name));
}

/** The published members that can serve, as far as this member knows. None without a quorum. */
export function servingMembers(
  server: ModeContext,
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

/** How long a guess stands. The member that it names may be down too. */
const GUESS_MS = 5000;

/**
 * Where a member without a quorum sends clients. It cannot know who serves, but each that does
 * accepts writes. If there is a majority, it is among the members that this one no longer hears.
 */
export function guessServingMember(server: ModeContext, name: string): PublishedMember | undefined {
  const { replica, quorum } = server;
  const electionMs = replica.state.option(ELECTION_TIMEOUT_OPTION);
  const heard = replica.status().peers.filter(({ silentMs = 0 }) => silentMs < 2 * electionMs);
  const others = publishedMembers(server, name).filter(({ member }) => member !== replica.member);
  const unheard = others.filter(({ member }) => !heard.some(({ id }) => id === member));
  const candidates = unheard.length > 0 ? unheard : others;
  return candidates[Math.floor(quorum.loss.ms / GUESS_MS) % candidates.length];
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
