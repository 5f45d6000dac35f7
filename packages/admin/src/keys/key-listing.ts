import { ascending, type ByteString, type Sliced } from '@lockstep/model';
import type { KeyStore } from '@lockstep/replica';
import type { StateView } from '@lockstep/state-machine';

export interface KeyQuery {
  readonly prefix: ByteString;
  /** The last entry of the previous page. */
  readonly after: ByteString | undefined;
  readonly limit: number;
  /** Every key with the prefix, instead of one level of folders and keys. */
  readonly flat: boolean;
}

export interface ListedKey {
  readonly key: ByteString;
  readonly folder: boolean;
}

/** The first string after all that have the prefix; undefined if there is none. */
export function prefixEnd(prefix: ByteString): ByteString | undefined {
  let last = prefix.length - 1;
  while (last >= 0 && prefix.charCodeAt(last) === 0xff) last--;
  if (last < 0) return undefined;
  return prefix.slice(0, last) + String.fromCharCode(prefix.charCodeAt(last) + 1);
}

/** The entry under which a key is listed. A key that starts with a separator keeps it. */
function entryOf(store: KeyStore, { prefix, flat }: KeyQuery, key: ByteString): ListedKey {
  for (let at = Math.max(prefix.length, 1); !flat && at < key.length; at++) {
    if (store.separators.includes(key[at]!)) return { key: key.slice(0, at + 1), folder: true };
  }
  return { key, folder: false };
}

/** Up to `limit + 1` entries in byte order, so that the caller sees whether more follow. */
export function listKeys(state: StateView, store: KeyStore, query: KeyQuery): Sliced<ListedKey[]> {
  const { candidates } = store;
  if (candidates === undefined) return walk(state, store, query);
  return select(candidates(state, query.prefix, query.flat), store, query);
}

/** An ordered keyspace: one look-up per entry, however many keys a folder has. */
function* walk(state: StateView, store: KeyStore, query: KeyQuery): Sliced<ListedKey[]> {
  const { prefix, after, limit } = query;
  const behind = ({ key, folder }: ListedKey) => (folder ? prefixEnd(key) : `${key}\0`);
  const end = prefixEnd(prefix);
  const entries: ListedKey[] = [];
  let from = after === undefined || after < prefix ? prefix : behind(entryOf(store, query, after));
  while (from !== undefined && (end === undefined || from < end) && entries.length <= limit) {
    const count = entries.length;
    state.range(store.keyspace, from, end, (key) => {
      entries.push(entryOf(store, query, key));
      return false;
    });
    from = entries.length === count ? undefined : behind(entries[count]!);
    yield;
  }
  return entries;
}

/** Keys in any order: keeps the lowest entries, in memory that is bounded by the limit. */
function* select(
  keys: Iterable<ByteString>,
  store: KeyStore,
  query: KeyQuery,
): Sliced<ListedKey[]> {
  const { prefix, after, limit } = query;
  const lowest = (entries: Iterable<ListedKey>): ListedKey[] =>
    [...entries].sort((a, b) => ascending(a.key, b.key)).slice(0, limit + 1);
  let kept = new Map<ByteString, ListedKey>();
  let ceiling: ByteString | undefined;
  for (const key of keys) {
    yield;
    if (!key.startsWith(prefix)) continue;
    const entry = entryOf(store, query, key);
    if (after !== undefined && entry.key <= after) continue;
    if (ceiling !== undefined && entry.key > ceiling) continue;
    kept.set(entry.key, entry);
    if (kept.size <= 2 * (limit + 1)) continue;
    const entries = lowest(kept.values());
    kept = new Map(entries.map((one) => [one.key, one]));
    ceiling = entries.at(-1)?.key;
  }
  return lowest(kept.values());
}
