// A flush has one record for all locks of its keyspace. Readers derive the end of each hold.
import { hashOf, isEnd, type JournalRecord, Kind, type Span } from '@lockstep/journal';
import { partyIdOf } from './record-ids.ts';

/** The key of the record of a flush. No lock's key has its first character. */
export const clearedKey = (keyspace: number | undefined): string => `\uffff${keyspace}`;
export const clearedHash = (keyspace: number | undefined): number => hashOf(clearedKey(keyspace));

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
