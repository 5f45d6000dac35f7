import type { ByteString } from '@lockstep/model';
import type { StateView } from '@lockstep/state-machine';
import type { Read } from '../local/blocking-queries.ts';
import type { Listing } from '../local/prefix-scans.ts';
import { deletedAt, keyIndexes, ownIndexes, prefixIndexes } from '../state/indexes.ts';
import { ENTRIES, type Entry, KEY_BYTES_MAX, type Pair } from '../state/keyspaces.ts';
import { holdOf } from '../state/locks/recognize.ts';
import { type Operation, operation } from '../state/operation.ts';
import { CONSUL_NAMES } from '../state/tenant-names.ts';
import { readablePrefixes } from '../state/tenant-view.ts';
import type { Evaluation } from '../state/verbs.ts';
import {
  type Call,
  FALSE,
  jsonReply,
  listReply,
  type Query,
  type Reply,
  TEXT_TYPE,
  TOKEN_HEADER,
  TRUE,
  textReply,
} from '../wire/call.ts';
import { BRIDGED, EVADES_BRIDGE, NO_SPACE, RequestError } from '../wire/errors.ts';
import { jsonString, quoted } from '../wire/json.ts';
import { parseUint64, toIndex } from '../wire/numbers.ts';
import { readOptionsOf } from '../wire/read-options.ts';
import { type Context, tenantFor } from './context.ts';
import { entryJson } from './entry-json.ts';
import { submitTxn } from './submit.ts';

export const KEY_TOO_LONG = `A key has at most ${KEY_BYTES_MAX} bytes. Use a shorter one.`;

function checkKey(key: ByteString, isPrefix: boolean): void {
  if (key === '' && !isPrefix) throw new RequestError(400, 'Missing key name');
  if (key.length > KEY_BYTES_MAX) throw new RequestError(400, KEY_TOO_LONG);
}

const notFound = (headers: readonly string[]): Reply => ({ status: 404, headers, body: '' });

const tokenHeader = (state: StateView, key: ByteString): string[] => [
  TOKEN_HEADER,
  String(holdOf(state, key)!.token),
];

export function getKv(context: Context, call: Call, key: ByteString): void {
  const { query } = call;
  const options = readOptionsOf(query);
  const isPrefix = query.has('keys') || query.has('recurse');
  checkKey(key, isPrefix);
  if (isPrefix) {
    context.queries.serve(call, options, prefixRead(context, call, key));
    return;
  }
  const { queries, turns } = context;
  const tenant = tenantFor(context, call);
  const waitMs = Math.min(options.waitMs, turns.waitMsMax(key));
  queries.serve(call, waitMs < options.waitMs ? { ...options, waitMs } : options, {
    keyspace: ENTRIES,
    key,
    isPrefix,
    indexes: (state) =>
      tenant && !state.get(ENTRIES, key)
        ? ownIndexes(state, deletedAt(state, key))
        : keyIndexes(state, key),
    answer: (state, headers) => answerKey(state, key, headers, query),
    waits() {
      // A client that can never take the lock must not delay those that can.
      if (tenant?.may('write', CONSUL_NAMES, key) === false) return;
      turns.waits(queries.flowOf(call), key, options, call.principal);
    },
  });
}

function answerKey(
  state: StateView,
  key: ByteString,
  common: readonly string[],
  query: Query,
): Reply {
  const record = state.get(ENTRIES, key);
  if (record === undefined) return notFound(common);
  const { session, value } = record.value;
  const headers = session === '' ? common : [...common, ...tokenHeader(state, key)];
  if (query.has('raw')) return { status: 200, headers: [...TEXT_TYPE, ...headers], body: value };
  return jsonReply(`[${entryJson([key, record])}]`, headers);
}

function prefixRead(context: Context, call: Call, prefix: ByteString): Read {
  const { query } = call;
  return {
    keyspace: ENTRIES,
    key: prefix,
    isPrefix: true,
    prefixes: () => readablePrefixes(tenantFor(context, call), prefix),
    ignores: (key) => tenantFor(context, call)?.may('read', CONSUL_NAMES, key) === false,
    indexes(state, listings) {
      const newest = Math.max(0, ...listings.map((listing) => listing.newest));
      return tenantFor(context, call)
        ? ownIndexes(state, newest)
        : prefixIndexes(state, prefix, newest);
    },
    answer(_, headers, listings) {
      const isEmpty = listings.every((listing) => listing[Symbol.iterator]().next().done);
      if (isEmpty && !(query.has('keys') && prefix === '')) return notFound(headers);
      const json = query.has('keys') ? distinctNames(prefix, query) : entryJson;
      return listReply<Pair>(listings as Listing<Entry>[], json, headers);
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

function refuseTogether(query: Query, names: readonly string[]): void {
  const given = names.filter((name) => query.has(name));
  if (given.length > 1) throw new RequestError(400, `Conflicting flags: ${given.join(', ')}`);
}

/** Consul answers a malformed number with 500. */
function numberOf(query: Query, name: string): bigint {
  const text = query.get(name);
  const value = text === undefined ? 0n : parseUint64(text);
  if (value !== undefined) return value;
  throw new RequestError(500, `${name} must be an unsigned 64-bit integer, not ${quoted(text!)}`);
}

export function putKv(context: Context, call: Call, key: ByteString): void {
  const { query, body: value } = call;
  checkKey(key, false);
  refuseTogether(query, ['cas', 'acquire', 'release']);
  const flags = numberOf(query, 'flags');
  const index = toIndex(numberOf(query, 'cas'));
  const session = query.get('acquire') ?? query.get('release') ?? '';
  const lockVerb = query.has('acquire') ? 'lock' : query.has('release') ? 'unlock' : undefined;
  const verb = lockVerb ?? (query.has('cas') ? 'cas' : 'set');
  write(context, call, { verb, key, value, flags, index, session });
}

export function deleteKv(context: Context, call: Call, key: ByteString): void {
  const { query } = call;
  refuseTogether(query, ['recurse', 'cas']);
  checkKey(key, query.has('recurse'));
  const verb = query.has('recurse') ? 'delete-tree' : query.has('cas') ? 'delete-cas' : 'delete';
  write(context, call, operation(verb, key, { index: toIndex(numberOf(query, 'cas')) }));
}

export const sessionFault = (session: ByteString): string =>
  session === '' ? 'missing session' : `invalid session ${quoted(session)}`;

function write(context: Context, call: Call, one: Operation): void {
  submitTxn(context, call, [one], ({ failures }: Evaluation): Reply => {
    switch (failures[0]?.fault) {
      case undefined:
        if (one.verb !== 'lock') return TRUE;
        return jsonReply('true', tokenHeader(context.replica.state, one.key));
      case 'no-session':
        return textReply(500, sessionFault(one.session));
      case 'no-space':
        return NO_SPACE;
      case 'mirror':
        return BRIDGED;
      case 'evades-bridge':
        return EVADES_BRIDGE;
      default:
        return FALSE;
    }
  });
}
