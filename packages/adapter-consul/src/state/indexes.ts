// The indexes of blocking queries. An index never falls, and rises with each change of the result.
import type { ByteString, Revision } from '@lockstep/model';
import type { KeyspaceDefinition, LiveRecord, StateReader } from '@lockstep/state-machine';
import { ENTRIES, type Pair, TOMBSTONES } from './keyspaces.ts';

/** The key of the tombstone that replaces all dropped tombstones. */
export const FORGOTTEN = '';

export interface Indexes {
  /** The index reported to the client. Clients reject 0. */
  readonly index: Revision;
  /** The result has not changed after this revision. */
  readonly changedAt: Revision;
}

const deletedAt = (reader: StateReader, key: ByteString): Revision =>
  reader.get(TOMBSTONES, key)?.value ?? 0;

export const lastIndex = (reader: StateReader): Revision =>
  Math.max(1, reader.lastRevision(ENTRIES));

export function keyIndexes(reader: StateReader, key: ByteString): Indexes {
  const index = reader.get(ENTRIES, key)?.modRevision;
  if (index !== undefined) return { index, changedAt: index };
  const changedAt = Math.max(deletedAt(reader, key), deletedAt(reader, FORGOTTEN));
  return { index: lastIndex(reader), changedAt };
}

export function pairsUnder(reader: StateReader, prefix: ByteString): Pair[] {
  const pairs: Pair[] = [];
  eachUnder(reader, ENTRIES, prefix, (key, record) => void pairs.push([key, record]));
  return pairs;
}

export function prefixIndexes(reader: StateReader, prefix: ByteString): Indexes {
  if (prefix === '') return { index: lastIndex(reader), changedAt: lastIndex(reader) };
  let newest = 0;
  eachUnder(reader, ENTRIES, prefix, (_, { modRevision }) => {
    newest = Math.max(newest, modRevision);
  });
  eachUnder(reader, TOMBSTONES, prefix, (_, { value }) => {
    newest = Math.max(newest, value);
  });
  const changedAt = Math.max(newest, deletedAt(reader, FORGOTTEN));
  return { index: newest === 0 ? lastIndex(reader) : changedAt, changedAt };
}

function eachUnder<V>(
  reader: StateReader,
  keyspace: KeyspaceDefinition<V>,
  prefix: ByteString,
  visit: (key: ByteString, record: LiveRecord<V>) => void,
): void {
  reader.range(keyspace, prefix, undefined, (key, record) => {
    if (!key.startsWith(prefix)) return false;
    visit(key, record);
    return true;
  });
}
