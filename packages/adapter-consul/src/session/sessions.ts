import { type ByteString, changesMs, NO_LEASE, type Random } from '@lockstep/model';
import type { LiveRecord, StateReader, StateView } from '@lockstep/state-machine';
import { isInherited } from '@lockstep/state-machine';
import type { Listing } from '../local/prefix-scans.ts';
import {
  type CreateResult,
  encodeCreateSession,
  encodeDestroySession,
  type UnfitCheck,
} from '../procedures/sessions.ts';
import type { Indexes } from '../state/indexes.ts';
import { leaseOfSession, SESSIONS, type Session } from '../state/keyspaces.ts';
import { plainId } from '../state/machines.ts';
import { visibleSession } from '../state/tenant-view.ts';
import { type Call, jsonReply, listReply, type Reply, TRUE, textReply } from '../wire/call.ts';
import { failureReply, NO_SPACE, RequestError } from '../wire/errors.ts';
import { jsonArray, jsonString, textOf } from '../wire/json.ts';
import { readOptionsOf } from '../wire/read-options.ts';
import { type Context, hostOf, originOf, ownId, tenantFor } from './context.ts';
import { parseNewSession, plainCheckLists } from './session-request.ts';
import { submit } from './submit.ts';

/** A renewal's reply is encoded outside the client's flow, unless the session's name is longer. */
const SHORT_NAME_BYTES = 1024;
/** A session's texts and checks do not count against its tenant's quota. */
const TENANT_TEXT_BYTES_MAX = 512;
const TENANT_CHECKS_MAX = 4;

type Listed = readonly [id: ByteString, record: LiveRecord<Session>];

function sessionJson([id, { value: session, createRevision }]: Listed): string {
  const behavior = session.deletesKeys ? 'delete' : 'release';
  const checks = textOf(session.checkLists ?? plainCheckLists(session.hasHealthCheck));
  return (
    `{"ID":${jsonString(id)},"Name":${jsonString(session.name)},` +
    `"Node":${jsonString(session.node)},"LockDelay":${session.lockDelayNs},` +
    `"Behavior":"${behavior}","TTL":${jsonString(session.ttl)},` +
    `${checks},` +
    `"CreateIndex":${createRevision},"ModifyIndex":${createRevision}}`
  );
}

const sessionFor = (
  context: Context,
  call: Call,
  id: ByteString,
): LiveRecord<Session> | undefined =>
  visibleSession(context.replica.state, tenantFor(context, call), id);

function oneSession(listed: Listed, headers?: readonly string[]): Reply {
  const isShort = listed[1].value.name.length <= SHORT_NAME_BYTES;
  return jsonReply(
    isShort ? `[${sessionJson(listed)}]` : jsonArray([listed], sessionJson),
    headers,
  );
}

/** The UUID version digit ensures that an id never equals MIRROR_SESSION. */
function newId(random: Random): string {
  const bytes = Buffer.alloc(16);
  random.fill(bytes);
  return bytes.toString('hex').replace(/^(.{8})(.{4}).(.{3})(.{4})/, '$1-$2-4$3-$4-');
}

function required(text: ByteString, what: string): void {
  if (text === '') throw new RequestError(400, `Missing ${what}`);
}

function unfitReply({ check, fault }: UnfitCheck): Reply {
  const name = `'${textOf(plainId(check))}'`;
  const isMissing = fault === 'missing';
  return textReply(
    500,
    isMissing ? `Missing check ${name} registration` : `Check ${name} is in critical state`,
  );
}

export function createSession(context: Context, call: Call): void {
  const { replica, ports } = context;
  const { node } = originOf(context, call);
  const members = replica.state.members().map(({ name }) => name);
  const id = newId(ports.random);
  const rules = { node, members, ttlMinMs: context.sessionTtlMinMs };
  const { checks = [], ...given } = parseNewSession(call.body, rules);
  const asked = { id, ...given, checks: checks.map((check) => ownId(context, call, check)) };
  const { name, ttl, checkLists = '' } = asked.session;
  const longest = Math.max(name.length, ttl.length, checkLists.length);
  if (tenantFor(context, call) && longest > TENANT_TEXT_BYTES_MAX) {
    const limit = `${TENANT_TEXT_BYTES_MAX} bytes`;
    throw new RequestError(
      400,
      `The Name, TTL and checks of a tenant's session have at most ${limit}.`,
    );
  }
  if (tenantFor(context, call) && new Set(asked.checks).size > TENANT_CHECKS_MAX) {
    throw new RequestError(400, `A tenant's session has at most ${TENANT_CHECKS_MAX} checks.`);
  }
  context.shared.saw(hostOf(call), 'creates');
  // A session without a TTL would stay for ever if no client knows it.
  const destroy = (): void => context.queries.flowOf(call).cleanUp(encodeDestroySession(id));
  submit<CreateResult>(context, call, {
    kind: 'consul.create-session',
    encode: (principal) => encodeCreateSession(asked, principal),
    applied(result) {
      if (typeof result === 'object') call.reply(unfitReply(result));
      else if (result === 'id-taken')
        call.reply(textReply(500, 'The new session id is taken. Retry.'));
      else if (result === 'no-space') call.reply(NO_SPACE);
      else if (call.isAbandoned) destroy();
      else call.reply(jsonReply(`{"ID":"${id}"}`));
    },
    appliedLate(outcome) {
      if (outcome.kind === 'done' && outcome.revision !== 0) destroy();
    },
  });
}

export function destroySession(context: Context, call: Call, id: ByteString): void {
  required(id, 'session');
  const { state } = context.replica;
  const keys = state.lease(leaseOfSession(state, id) ?? NO_LEASE)?.keyCount ?? 0;
  submit(context, call, {
    kind: 'consul.destroy-session',
    estimate: () => ({ dataMs: changesMs(keys) }),
    encode: (principal) => encodeDestroySession(id, principal),
    applied: () => call.reply(TRUE),
  });
}

/**
 * A renewal has no index, so it cannot show that a restore undid none of the session's locks. A
 * session without a TTL is exempt: if its client gave it up, its locks would never be released.
 */
function mustRunOut(state: StateReader, id: ByteString): boolean {
  const { handle, ttlMs } = state.lease(leaseOfSession(state, id)!)!;
  return ttlMs > 0 && isInherited(state, handle);
}

export function renewSession(context: Context, call: Call, id: ByteString): void {
  const { replica } = context;
  required(id, 'session');
  const notFound = (): void => call.reply(textReply(404, `Session id '${textOf(id)}' not found`));
  const renew = (otherwise: () => void): void => {
    const record = sessionFor(context, call, id);
    if (record === undefined) otherwise();
    else if (mustRunOut(replica.state, id)) notFound();
    else {
      const lease = leaseOfSession(replica.state, id)!;
      call.renews?.(lease);
      replica.renew(lease, {
        renewed: (isAlive) => (isAlive ? call.reply(oneSession([id, record])) : notFound()),
        failed: (error) => call.reply(failureReply(error)),
      });
    }
  };
  // The session may be new and not yet applied here, so look again after a read index.
  renew(() =>
    replica.readIndex({
      reached: () => renew(notFound),
      failed: (error) => call.reply(failureReply(error)),
    }),
  );
}

function indexesOf(state: StateView, record?: LiveRecord): Indexes {
  const index = Math.max(1, state.lastRevision(SESSIONS));
  return { index, changedAt: record?.createRevision ?? index };
}

export function getSession(context: Context, call: Call, id: ByteString): void {
  required(id, 'session');
  context.queries.serve(call, readOptionsOf(call.query), {
    keyspace: SESSIONS,
    key: id,
    isPrefix: false,
    indexes: (state) => indexesOf(state, sessionFor(context, call, id)),
    answer(_, headers) {
      const record = sessionFor(context, call, id);
      return record === undefined ? jsonReply('[]', headers) : oneSession([id, record], headers);
    },
  });
}

/** With a `node`, it lists only that node's sessions. */
export function listSessions(context: Context, call: Call, node: ByteString): void {
  context.shared.saw(hostOf(call), 'lists');
  const json = (listed: Listed): string | undefined => {
    if (node !== '' && listed[1].value.node !== node) return undefined;
    // Only a lease knows its tenant, so a tenant's list lacks a session that ends meanwhile.
    const isHidden = call.principal !== undefined && !sessionFor(context, call, listed[0]);
    return isHidden ? undefined : sessionJson(listed);
  };
  context.queries.serve(call, readOptionsOf(call.query), {
    keyspace: SESSIONS,
    key: '',
    isPrefix: true,
    prefixes: () => [''],
    indexes: (state) => indexesOf(state),
    answer: (_, headers, listings) => listReply(listings as Listing<Session>[], json, headers),
  });
}

export function listNodeSessions(context: Context, call: Call, node: ByteString): void {
  required(node, 'node name');
  listSessions(context, call, node);
}
