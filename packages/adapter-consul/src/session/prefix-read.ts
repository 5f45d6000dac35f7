import type { ByteString } from '@lockstep/model';
import type { StateView } from '@lockstep/state-machine';
import type { Read } from '../local/blocking-queries.ts';
import type { Listing } from '../local/prefix-scans.ts';
import {
  emptyPrefixIndexes,
  folderOf,
  forgottenUnder,
  hasKeysUnder,
  ownIndexes,
  prefixIndexes,
} from '../state/indexes.ts';
import { ENTRIES, type Entry, type Pair } from '../state/keyspaces.ts';
import { CONSUL_NAMES } from '../state/tenant-names.ts';
import { readablePrefixes } from '../state/tenant-view.ts';
import { type Call, listReply, notFound, type Query } from '../wire/call.ts';
import { jsonString } from '../wire/json.ts';
import { type Context, tenantFor } from './context.ts';
import { entryJson } from './entry-json.ts';

const newestOf = (listings: readonly Listing[]): number =>
  Math.max(0, ...listings.map((listing) => listing.newest));

const lastChangeOf = (state: StateView, listings: readonly Listing[]): number =>
  Math.max(newestOf(listings), ...listings.map(({ key }) => forgottenUnder(state, key)));

const areEmpty = (listings: readonly Listing[]): boolean =>
  listings.every((listing) => listing[Symbol.iterator]().next().done);

/**
 * `?recurse` and `?keys`. The index of an empty prefix follows other keys, as in Consul. Spring
 * polls several prefixes in turn, and would otherwise wait at each empty one.
 */
export function prefixRead(context: Context, call: Call, prefix: ByteString): Read {
  const { query } = call;
  /** So many listings are the result. The others give a tenant the index of an empty prefix. */
  let shown = 0;
  return {
    keyspace: ENTRIES,
    key: prefix,
    isPrefix: true,
    prefixes(state: StateView) {
      const tenant = tenantFor(context, call);
      const parts = readablePrefixes(tenant, prefix);
      shown = parts.length;
      if (!tenant || shown === 0 || parts.some((part) => hasKeysUnder(state, part))) return parts;
      return [...parts, ...readablePrefixes(tenant, folderOf(prefix))];
    },
    ignores: (key) => tenantFor(context, call)?.may('read', CONSUL_NAMES, key) === false,
    indexes(state, listings) {
      const result = listings.slice(0, shown);
      const newest = newestOf(result);
      const isUnused = newest <= context.queries.oldDeletions.upTo && areEmpty(result);
      if (!tenantFor(context, call)) {
        return isUnused ? emptyPrefixIndexes(state, prefix) : prefixIndexes(state, prefix, newest);
      }
      if (!isUnused) return ownIndexes(lastChangeOf(state, result));
      return { ...ownIndexes(lastChangeOf(state, listings)), wakesUnder: folderOf(prefix) };
    },
    answer(_, headers, listings) {
      const result = listings.slice(0, shown) as Listing<Entry>[];
      if (areEmpty(result) && !(query.has('keys') && prefix === '')) return notFound(headers);
      const json = query.has('keys') ? distinctNames(prefix, query) : entryJson;
      return listReply<Pair>(result, json, headers);
    },
  };
}

/** Cuts each key after its first separator, and leaves out a name that repeats the previous one. */
function distinctNames(prefix: ByteString, query: Query): (pair: Pair) => string | undefined {
  // Consul still accepts the misspelling of its first releases.
  const separator = query.get('separator') ?? query.get('seperator') ?? '';
  let previous: ByteString | undefined;
  return ([key]) => {
    const cut = separator === '' ? -1 : key.indexOf(separator, prefix.length);
    const name = cut < 0 ? key : key.slice(0, cut + separator.length);
    if (name === previous) return undefined;
    previous = name;
    return jsonString(name);
  };
}
