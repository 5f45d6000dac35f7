// Which records belong to the same lock or hold, and which are the same.
import type { JournalRecord } from '@lockstep/journal';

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
