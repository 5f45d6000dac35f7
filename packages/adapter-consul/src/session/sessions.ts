import type { ByteString, Random } from '@lockstep/model';
import { readIndex } from '@lockstep/replica';
import type { LiveRecord, StateView } from '@lockstep/state-machine';
import {
  type CreateResult,
  encodeCreateSession,
  encodeDestroySession,
} from '../procedures/sessions.ts';
import { leaseOfSession, SESSIONS, type Session } from '../state/keyspaces.ts';
import { type Call, jsonReply, listReply, TRUE, textReply } from '../wire/call.ts';
import { failureReply, NO_SPACE, RequestError } from '../wire/errors.ts';
import { jsonString, textOf } from '../wire/json.ts';
import { readOptionsOf } from '../wire/read-options.ts';
import { type Context, nodeName } from './context.ts';
import { HEALTH_CHECK, parseNewSession } from './session-request.ts';
import { submit } from './submit.ts';

type Listed = readonly [id: ByteString, record: LiveRecord<Session>];

function sessionJson([id, { value: session, createRevision }]: Listed): string {
  const behavior = session.deletesKeys ? 'delete' : 'release';
  const checks = session.hasHealthCheck ? `["${HEALTH_CHECK}"]` : '[]';
  return (
    `{"ID":${jsonString(id)},"Name":${jsonString(session.name)},` +
    `"Node":${jsonString(session.node)},"LockDelay":${session.lockDelayNs},` +
    `"Behavior":"${behavior}","TTL":${jsonString(session.ttl)},` +
    `"NodeChecks":${checks},"ServiceChecks":null,` +
    `"CreateIndex":${createRevision},"ModifyIndex":${createRevision}}`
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

export function createSession(context: Context, call: Call): void {
  const { replica, ports } = context;
  const nodes = [nodeName(context), ...replica.state.members().map(({ name }) => name)];
  const id = newId(ports.random);
  const rules = { nodes, ttlMinMs: context.sessionTtlMinMs };
  const command = encodeCreateSession({ id, ...parseNewSession(call.body, rules) });
  submit<CreateResult>(context, call, command, (result) => {
    if (result === 'id-taken') call.reply(textReply(500, 'The new session id is taken. Retry.'));
    else if (result === 'no-space') call.reply(NO_SPACE);
    // No client knows this session, and without a TTL it would stay for ever.
    else if (call.isAbandoned) replica.submit(encodeDestroySession(id));
    else call.reply(jsonReply(`{"ID":"${id}"}`));
  });
}

export function destroySession(context: Context, call: Call, id: ByteString): void {
  required(id, 'session');
  submit(context, call, encodeDestroySession(id), () => call.reply(TRUE));
}

export function renewSession({ replica }: Context, call: Call, id: ByteString): void {
  required(id, 'session');
  const notFound = (): void => call.reply(textReply(404, `Session id '${textOf(id)}' not found`));
  const renew = (otherwise: () => void): void => {
    const record = replica.state.get(SESSIONS, id);
    if (record === undefined) otherwise();
    else {
      replica.renew(leaseOfSession(replica.state, id)!, {
        renewed: (isAlive) =>
          isAlive ? call.reply(jsonReply(`[${sessionJson([id, record])}]`)) : notFound(),
        failed: (error) => call.reply(failureReply(error)),
      });
    }
  };
  // The session may be new and not yet applied here, so look again after a read index.
  renew(() =>
    readIndex(replica, {
      reached: () => renew(notFound),
      failed: (error) => call.reply(failureReply(error)),
    }),
  );
}

/** `id` is empty to read all that `find` returns. */
function read(
  { queries }: Context,
  call: Call,
  id: ByteString,
  find: (state: StateView) => Listed[],
): void {
  queries.serve(call, readOptionsOf(call.query), {
    keyspace: SESSIONS,
    key: id,
    isPrefix: id === '',
    indexes(state) {
      const index = Math.max(1, state.lastRevision(SESSIONS));
      return { index, changedAt: state.get(SESSIONS, id)?.createRevision ?? index };
    },
    answer: (state, headers) => listReply(find(state), sessionJson, headers),
  });
}

function allSessions(state: StateView): Listed[] {
  const sessions: Listed[] = [];
  state.range(SESSIONS, '', undefined, (id, record) => sessions.push([id, record]) > 0);
  return sessions;
}

export function getSession(context: Context, call: Call, id: ByteString): void {
  required(id, 'session');
  read(context, call, id, (state) => {
    const record = state.get(SESSIONS, id);
    return record === undefined ? [] : [[id, record]];
  });
}

export function listSessions(context: Context, call: Call): void {
  read(context, call, '', allSessions);
}

export function listNodeSessions(context: Context, call: Call, node: ByteString): void {
  required(node, 'node name');
  read(context, call, '', (state) =>
    allSessions(state).filter(([, { value }]) => value.node === node),
  );
}
