// How listings of locks and leases ask who is behind their rows.
import type { ByteString, LeaseHandle } from '@lockstep/model';
import type { LockParty } from '@lockstep/replica';
import type { ClientIdentity, MissingMember } from '../api.ts';

/** Longer keys and owners are neither remembered nor asked about. */
export const AUTHORED_BYTES_MAX = 1024;

/** A holder, a waiter or a lease. */
export interface Wanted {
  readonly lease?: LeaseHandle | undefined;
  readonly lock?: readonly [protocol: string, key: ByteString, owner: ByteString] | undefined;
}

export interface Identified {
  /** In the order of the question. */
  readonly clients: readonly (ClientIdentity | undefined)[];
  readonly missing: readonly MissingMember[];
}

export type Identify = (wanted: readonly Wanted[]) => Promise<Identified>;

export const identifyNone: Identify = async () => ({ clients: [], missing: [] });

export function wantedOf(protocol: string, key: ByteString, party: LockParty): Wanted {
  const { leaseHandle: lease, owner } = party;
  const isShort = Math.max(key.length, owner.length) <= AUTHORED_BYTES_MAX;
  return { lease, lock: isShort ? [protocol, key, owner] : undefined };
}

/** The rows, each with the client at its index. */
export const withClients = <Row>(rows: readonly Row[], { clients }: Identified): Row[] =>
  rows.map((row, at) => (clients[at] === undefined ? row : { ...row, client: clients[at] }));

export const missingOf = ({ missing }: Identified): { missing?: readonly MissingMember[] } =>
  missing.length === 0 ? {} : { missing };
