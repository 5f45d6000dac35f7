// The indexes of blocking queries. An index never falls, and rises with each change of the result.
import type { ByteString, Revision } from '@lockstep/model';
import type { StateReader } from '@lockstep/state-machine';
import {
  DELETED_PREFIX_BYTES_MAX,
  DELETED_PREFIXES,
  ENTRIES,
  type Pair,
  TOMBSTONES,
} from './keyspaces.ts';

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

/** The newest dropped or merged tombstone that may have been this key's. */
function forgottenAt(reader: StateReader, key: ByteString): Revision {
  let newest = reader.get(TOMBSTONES, FORGOTTEN)?.value ?? 0;
  if (reader.size(DELETED_PREFIXES) === 0) return newest;
  for (let end = Math.min(key.length, DELETED_PREFIX_BYTES_MAX); end >= 0; end--) {
    newest = Math.max(newest, reader.get(DELETED_PREFIXES, key.slice(0, end))?.value ?? 0);
  }
  return newest;
}

/** The same for all keys under the prefix. It takes one step, so no merge comes in between. */
export function forgottenUnder(reader: StateReader, prefix: ByteString): Revision {
  let newest = forgottenAt(reader, prefix);
  reader.range(DELETED_PREFIXES, prefix, undefined, (key, { value }) => {
    if (!key.startsWith(prefix)) return false;
    newest = Math.max(newest, value);
    return true;
  });
  return newest;
}

/** The key has not been deleted after this revision. */
export const deletedAt = (reader: StateReader, key: ByteString): Revision =>
  Math.max(reader.get(TOMBSTONES, key)?.value ?? 0, forgottenAt(reader, key));

export const lastIndex = (reader: StateReader): Revision =>
  Math.max(1, reader.lastRevision(ENTRIES));

export function keyIndexes(reader: StateReader, key: ByteString): Indexes {
  const index = reader.get(ENTRIES, key)?.modRevision;
  if (index !== undefined) return { index, changedAt: index };
  return { index: lastIndex(reader), changedAt: deletedAt(reader, key) };
}

/** `newest` is the latest write or remembered delete under the prefix. */
export function prefixIndexes(reader: StateReader, prefix: ByteString, newest: Revision): Indexes {
  if (prefix === '') return { index: lastIndex(reader), changedAt: lastIndex(reader) };
  const changedAt = Math.max(newest, forgottenUnder(reader, prefix));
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

/** For a tenant: it follows only the last change of what was read, not others' writes. */
export function ownIndexes(changedAt: Revision): Indexes {
  return { index: Math.max(1, changedAt), changedAt };
}
