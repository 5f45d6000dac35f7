// What the journal's records mean: their `details`, and the ends that a flush implies.

import { hashOf, isEnd, type JournalRecord, Kind, type Span } from '@lockstep/journal';
import type { ByteString } from '@lockstep/model';
import { keyBytes, keyText, type LockEnding } from '@lockstep/replica';
import type { ClientIdentity } from '../api.ts';
import { addressOf } from '../clients/identity.ts';
import { type LockReader, seesRestricted } from '../locks/lock-reader.ts';

/** The `details` of a grant. Only the member that served the client has `client`. */
export const GRANT = { identifier: 0, address: 1, client: 2, isRestricted: 3 } as const;
/** The `details` of an end or a flush. */
export const END = { cause: 0, by: 1, reason: 2, renewedAt: 3 } as const;

export const NO_DETAILS: readonly string[] = [];

/** Marks the details of a grant whose identifier an ACL protects. */
export function restricted([
  identifier = '',
  address = '',
  client = '',
]: readonly string[]): string[] {
  return [identifier, address, client, '1'];
}

/** A grant's identifier, if the reader may see it. `client` is the holder's. */
export function identifierFor(
  reader: LockReader,
  { kind, details }: JournalRecord,
  client: ClientIdentity | undefined,
): ByteString | undefined {
  const isHidden = details[GRANT.isRestricted] && !seesRestricted(reader, client);
  return kind !== Kind.Granted || isHidden ? undefined : details[GRANT.identifier];
}

/** The key of the record of a flush. No lock's key has its first character. */
export const clearedKey = (keyspace: number | undefined): string => `\uffff${keyspace}`;
export const clearedHash = (keyspace: number | undefined): number => hashOf(clearedKey(keyspace));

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

export const lockIdOf = ({ protocol, key }: Pick<JournalRecord, 'protocol' | 'key'>): string =>
  `${protocol} ${key.length} ${key}`;

/** The `partyIdOf` a hold whose owner is a value. */
export const valueIdOf = (record: JournalRecord): string => `${lockIdOf(record)} ${record.token}`;

export const partyIdOf = (record: JournalRecord): string =>
  record.valueUse ? valueIdOf(record) : `${valueIdOf(record)} ${record.owner}`;

/** Gives all records of a hold one owner: the value if any has it, otherwise the first digest. */
export function withOneOwner(
  records: readonly JournalRecord[],
  present: readonly JournalRecord[] = [],
): JournalRecord[] {
  const all = [...records, ...present];
  const best = new Map<string, JournalRecord>();
  for (const one of all.toReversed()) if (one.valueUse) best.set(valueIdOf(one), one);
  if (best.size === 0) return [...records];
  for (const one of all)
    if (one.valueUse !== 'unknown' && best.has(valueIdOf(one))) best.set(valueIdOf(one), one);
  return records.map((record) => {
    const known = best.get(valueIdOf(record));
    return known ? { ...record, owner: known.owner, valueUse: known.valueUse ?? 'lock' } : record;
  });
}

/** Peers have the same records, and a replay may repeat some. */
export const recordIdOf = (record: JournalRecord): string =>
  `${record.position} ${record.kind} ${partyIdOf(record)}`;

export const hasGapBetween = (gaps: readonly Span[], after: number, before: number): boolean =>
  gaps.some(({ from, until }) => from.revision < before && until.revision > after);

/** Adds to a list that is newest first. Of flushes in a row, only the oldest ends holds. */
export function addOlder(records: JournalRecord[], record: JournalRecord): void {
  let at = records.length - 1;
  while (records[at]?.kind === Kind.Cleared && records[at]!.key !== record.key) at--;
  if (record.kind === Kind.Cleared && records[at]?.kind === Kind.Cleared) records.splice(at, 1);
  records.push(record);
}

/** Replaces each flush by an end for each hold that was open. Both lists are oldest first. */
export function withFlushedEnds(
  records: readonly JournalRecord[],
  keyspaceOf: (record: JournalRecord) => number | undefined,
  gaps: readonly Span[],
): JournalRecord[] {
  if (!records.some(({ kind }) => kind === Kind.Cleared)) return [...records];
  const open = new Map<string, Map<string, JournalRecord>>();
  return records.flatMap((record) => {
    const { kind, position, at, details } = record;
    const key = kind === Kind.Cleared ? record.key : clearedKey(keyspaceOf(record));
    const grants = open.get(key) ?? new Map<string, JournalRecord>();
    open.set(key, grants);
    if (kind === Kind.Granted) grants.set(partyIdOf(record), record);
    else if (isEnd(kind)) grants.delete(partyIdOf(record));
    if (kind !== Kind.Cleared) return record;
    open.delete(key);
    return [...grants.values()]
      .filter((grant) => !hasGapBetween(gaps, grant.position, position))
      .map((grant) => ({
        ...grant,
        kind: Kind.Forced,
        position,
        at,
        details,
        ms: Math.max(0, at - grant.at),
      }));
  });
}
