import { ascending, type ByteString, type Sliced } from '@lockstep/model';
import type { KeyStore } from '@lockstep/replica';
import type { StateView } from '@lockstep/state-machine';
import type { Tenant } from '@lockstep/tenants';
import { mayUseKey, spaceOf } from '../tenants/tenant-scope.ts';
import type { KeyAcls } from './key-acls.ts';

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
export function* listKeys(
  state: StateView,
  store: KeyStore,
  query: KeyQuery,
  tenant?: Tenant,
  acls?: KeyAcls,
): Sliced<ListedKey[]> {
  const space = spaceOf(store);
  const allowed = tenant === undefined ? [''] : space ? tenant.prefixes('read', space) : [];
  if (store.candidates !== undefined) {
    // A folder above a tenant's prefix is shown too, because it leads there.
    const isShown = (key: ByteString): boolean =>
      tenant === undefined ||
      mayUseKey(tenant, 'read', store, key) ||
      (entryOf(store, query, key).folder &&
        allowed.some((prefix) => space?.isTree && prefix.startsWith(key)));
    // Above its prefixes, a tenant sees only the names that it knows already.
    const mayList = (key: ByteString): boolean =>
      acls?.allowsKey(key) !== false ||
      (tenant !== undefined && !mayUseKey(tenant, 'read', store, key));
    const candidates = store.candidates(state, query.prefix, query.flat, mayList);
    return yield* select(candidates, isShown, store, query);
  }
  const entries: ListedKey[] = [];
  for (const prefix of allowed) {
    const within = prefix.length > query.prefix.length ? prefix : query.prefix;
    if (!within.startsWith(prefix) || !within.startsWith(query.prefix)) continue;
    const after = entries.at(-1)?.key ?? query.after;
    entries.push(
      ...(yield* walk(
        state,
        store,
        { ...query, after, limit: query.limit - entries.length },
        within,
      )),
    );
  }
  return entries;
}

/** An ordered keyspace: one look-up per entry, however many keys a folder has. */
function* walk(
  state: StateView,
  store: KeyStore,
  query: KeyQuery,
  within: ByteString,
): Sliced<ListedKey[]> {
  const { prefix, after, limit } = query;
  const behind = ({ key, folder }: ListedKey) => (folder ? prefixEnd(key) : `${key}\0`);
  const end = prefixEnd(within);
  const entries: ListedKey[] = [];
  let from = after === undefined || after < prefix ? prefix : behind(entryOf(store, query, after));
  if (from !== undefined && from < within) from = within;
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
  isShown: (key: ByteString) => boolean,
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
    if (!key.startsWith(prefix) || !isShown(key)) continue;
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
