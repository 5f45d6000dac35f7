import type { ByteString } from '@lockstep/model';
import type { StateView } from '@lockstep/state-machine';
import { identifierOf } from '../local/locks/identifier.ts';
import { deletedAt, keyIndexes, ownIndexes } from '../state/indexes.ts';
import { ENTRIES, KEY_BYTES_MAX, leaseOfSession } from '../state/keyspaces.ts';
import { holdOf } from '../state/locks/recognize.ts';
import { type Operation, operation } from '../state/operation.ts';
import { CONSUL_NAMES } from '../state/tenant-names.ts';
import type { Evaluation } from '../state/verbs.ts';
import {
  type Call,
  FALSE,
  jsonReply,
  notFound,
  type Query,
  type Reply,
  TEXT_TYPE,
  TOKEN_HEADER,
  TRUE,
  textReply,
} from '../wire/call.ts';
import { BRIDGED, EVADES_BRIDGE, NO_SPACE, RequestError } from '../wire/errors.ts';
import { quoted } from '../wire/json.ts';
import { parseUint64, toIndex } from '../wire/numbers.ts';
import { readOptionsOf } from '../wire/read-options.ts';
import { canonicalId, malformedId } from '../wire/session-id.ts';
import { type Context, hostOf, tenantFor } from './context.ts';
import { entryJson } from './entry-json.ts';
import { prefixRead } from './prefix-read.ts';
import { submitTxn } from './submit.ts';

export const KEY_TOO_LONG = `A key has at most ${KEY_BYTES_MAX} bytes. Use a shorter one.`;

function checkKey(key: ByteString, isPrefix: boolean): void {
  if (key === '' && !isPrefix) throw new RequestError(400, 'Missing key name');
  if (key.length > KEY_BYTES_MAX) throw new RequestError(400, KEY_TOO_LONG);
}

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
  context.shared.read(hostOf(call), key);
  const { queries, turns } = context;
  const tenant = tenantFor(context, call);
  const waitMs = Math.min(options.waitMs, turns.waitMsMax(key));
  queries.serve(call, waitMs < options.waitMs ? { ...options, waitMs } : options, {
    keyspace: ENTRIES,
    key,
    isPrefix,
    indexes: (state) =>
      tenant && !state.get(ENTRIES, key)
        ? ownIndexes(deletedAt(state, key))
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

function refuseTogether(query: Query, names: readonly string[]): void {
  let count = 0;
  for (const name of names) if (query.has(name)) count++;
  if (count < 2) return;
  const given = names.filter((name) => query.has(name));
  throw new RequestError(400, `Conflicting flags: ${given.join(', ')}`);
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
  const lockVerb = query.has('acquire') ? 'lock' : query.has('release') ? 'unlock' : undefined;
  const verb = lockVerb ?? (query.has('cas') ? 'cas' : 'set');
  const index = verb === 'cas' ? toIndex(numberOf(query, 'cas')) : 0;
  const session = canonicalId(query.get('acquire') ?? query.get('release') ?? '');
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
  session === ''
    ? 'missing session'
    : (malformedId(session) ?? `invalid session ${quoted(session)}`);

function noteRefusedAttempt(
  context: Context,
  call: Call,
  { key, session, value }: Operation,
): void {
  const { replica, queries, ports } = context;
  const hold = holdOf(replica.state, key);
  if (hold === undefined) return;
  const waiter = {
    key,
    client: queries.flowOf(call).client,
    owner: session,
    identifier: identifierOf(replica.state, key, session, value),
    leaseHandle: leaseOfSession(replica.state, session),
  };
  queries.attempts.add(waiter, hold.token, ports.clock.monotonicMs());
}

function write(context: Context, call: Call, one: Operation): void {
  submitTxn(context, call, [one], ({ failures }: Evaluation): Reply => {
    switch (failures[0]?.fault) {
      case undefined:
        if (one.verb !== 'lock') return TRUE;
        context.shared.acquired(hostOf(call), one.key, one.session);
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
        if (one.verb === 'lock') noteRefusedAttempt(context, call, one);
        return FALSE;
    }
  });
}
