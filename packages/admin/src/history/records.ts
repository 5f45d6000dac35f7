// The codec of the `details` in the journal's records.
import { type JournalRecord, Kind } from '@lockstep/journal';
import type { ByteString } from '@lockstep/model';
import { keyBytes, keyText, type LockEnding } from '@lockstep/replica';
import type { ClientIdentity } from '../api.ts';
import { addressOf } from '../clients/identity.ts';

/** The `details` of a grant. Only the member that served the client has `client`. */
export const GRANT = { identifier: 0, address: 1, client: 2, isRestricted: 3 } as const;
/** The `details` of an end or a flush. */
export const END = { cause: 0, by: 1, reason: 2, renewedAt: 3 } as const;

export const NO_DETAILS: readonly string[] = [];

export function encodeClient(client: ClientIdentity): ByteString {
  const { member, protocol, tenant, user, name, library } = client;
  const parts = [addressOf(client), member, protocol, tenant, user, name, library];
  return parts.map((part = '') => keyBytes(part).replaceAll('\n', ' ')).join('\n');
}

export const clientOf = ({ details }: JournalRecord): ClientIdentity | undefined =>
  decodeClient(details[GRANT.client]);

export function decodeClient(stored: ByteString | undefined): ClientIdentity | undefined {
  if (!stored) return undefined;
  const [address = '', member = '', protocol = '', tenant, user, name, library] = stored
    .split('\n')
    .map(keyText);
  const [, v6, other, port] = /^(?:\[(.*)\]|([^:]*)):(\d+)$/.exec(address) ?? [];
  return {
    member,
    protocol,
    host: v6 ?? other ?? address,
    ...(port && { port: Number(port) }),
    ...(tenant && { tenant }),
    ...(user && { user }),
    ...(name && { name }),
    ...(library && { library }),
  };
}

/** An end as lock events report it. They have no kind for a closed session. */
export function endingOf({ kind, details: [cause, by, reason] }: JournalRecord): LockEnding {
  const isExpired = kind === Kind.Expired || cause === 'disconnect';
  return {
    kind: kind === Kind.Forced ? 'forced' : isExpired ? 'expired' : 'released',
    ...(cause && { cause }),
    ...(by && { by }),
    ...(reason && { reason }),
  };
}
