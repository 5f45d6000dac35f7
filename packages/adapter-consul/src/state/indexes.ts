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
  /** A query that waits is woken by any write under this prefix. Default: only by what it reads. */
  readonly wakesUnder?: ByteString;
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

/** `newest` is the latest write or remembered delete under the prefix. */
export function prefixIndexes(reader: StateReader, prefix: ByteString, newest: Revision): Indexes {
  if (prefix === '') return { index: lastIndex(reader), changedAt: lastIndex(reader) };
  const changedAt = Math.max(newest, deletedAt(reader, FORGOTTEN));
  return { index: changedAt, changedAt };
}

/** Any write raises the index. As in Consul, only a write nearby wakes a query that waits. */
export function emptyPrefixIndexes(reader: StateReader, prefix: ByteString): Indexes {
  let wakesUnder = '';
  for (let end = prefix.indexOf('/'); end >= 0; end = prefix.indexOf('/', end + 1)) {
    if (!hasKeysUnder(reader, prefix.slice(0, end + 1))) break;
    wakesUnder = prefix.slice(0, end + 1);
  }
  return { index: lastIndex(reader), changedAt: lastIndex(reader), wakesUnder };
}

/** `a/` for `a/b` and for `a/b/`. */
export const folderOf = (prefix: ByteString): ByteString =>
  prefix.slice(0, prefix.slice(0, -1).lastIndexOf('/') + 1);

export function hasKeysUnder(reader: StateReader, prefix: ByteString): boolean {
  let has = false;
  reader.range(ENTRIES, prefix, undefined, (key) => {
    has = key.startsWith(prefix);
    return false;
  });
  return has;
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
