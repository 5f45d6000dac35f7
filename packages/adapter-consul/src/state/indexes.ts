// The indexes of blocking queries. An index never falls, and rises with each change of the result.
import type { ByteString, Revision } from '@lockstep/model';
import type { StateReader } from '@lockstep/state-machine';
import { ENTRIES, type Pair, TOMBSTONES } from './keyspaces.ts';

/** The key of the tombstone that replaces all dropped tombstones. */
export const FORGOTTEN = '';

export interface Indexes {
  /** The index reported to the client. Clients reject 0. */
  readonly index: Revision;
  /** The result has not changed after this revision. */
  readonly changedAt: Revision;
}

export const deletedAt = (reader: StateReader, key: ByteString): Revision =>
  reader.get(TOMBSTONES, key)?.value ?? 0;

export const lastIndex = (reader: StateReader): Revision =>
  Math.max(1, reader.lastRevision(ENTRIES));

export function keyIndexes(reader: StateReader, key: ByteString): Indexes {
  const index = reader.get(ENTRIES, key)?.modRevision;
  if (index !== undefined) return { index, changedAt: index };
  const changedAt = Math.max(deletedAt(reader, key), deletedAt(reader, FORGOTTEN));
  return { index: lastIndex(reader), changedAt };
}

/** `newest` is the latest write or remembered delete under the prefix, or 0. */
export function prefixIndexes(reader: StateReader, prefix: ByteString, newest: Revision): Indexes {
  if (prefix === '') return { index: lastIndex(reader), changedAt: lastIndex(reader) };
  const changedAt = Math.max(newest, deletedAt(reader, FORGOTTEN));
  return { index: newest === 0 ? lastIndex(reader) : changedAt, changedAt };
}

export function pairsUnder(reader: StateReader, prefix: ByteString): Pair[] {
  const pairs: Pair[] = [];
  reader.range(ENTRIES, prefix, undefined, (key, record) => {
    return key.startsWith(prefix) && pairs.push([key, record]) > 0;
  });
  return pairs;
}

/** For a tenant: it follows only the `newest` change of what was read, not others' writes. */
export function ownIndexes(reader: StateReader, newest: Revision): Indexes {
  const changedAt = Math.max(newest, deletedAt(reader, FORGOTTEN));
  return { index: Math.max(1, changedAt), changedAt };
}
