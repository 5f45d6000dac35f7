import type { ByteString, MemberId } from '@lockstep/model';
import type { MemberRecord } from '@lockstep/state-machine';
import { sha1 } from '../wire/sha1.ts';
import type { Face } from '../wire/wire.ts';
import type { Door } from './door-session.ts';

/** In Cluster mode, a member that is not the leader reports as a replica, but accepts writes. */
export function isReplica(door: Door, face: Face): boolean {
  const { leader, member } = door.replica.status();
  return face === 'cluster' && leader !== member;
}

/** A member as Sentinel and Cluster clients see it. */
export interface FacedMember {
  readonly member: MemberId;
  readonly host: ByteString;
  readonly port: number;
  /** 40 hex digits, always the same for a member. */
  readonly id: ByteString;
}

/** Voters that publish an address under `name`: `redis`, `redis-sentinel` or `redis-cluster`. */
export function publishedMembers(door: Door, name: string): FacedMember[] {
  return door.replica.state
    .members()
    .filter(({ learner }) => !learner)
    .flatMap((record) => facedMember(record, name));
}

function facedMember({ id, addresses, dataDirectory }: MemberRecord, name: string): FacedMember[] {
  const address = addresses[name];
  if (address === undefined) return [];
  const split = address.lastIndexOf(':');
  const host = address.slice(0, split).replace(/^\[|\]$/g, '');
  const port = Number(address.slice(split + 1));
  return [{ member: id, host, port, id: sha1(`${id}:${dataDirectory}`) }];
}
