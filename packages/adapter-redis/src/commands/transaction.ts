import { type ByteString, LIMITS } from '@lockstep/model';
import type { ClientSession, SessionCommand } from '../local/client-session.ts';
import type { Execution } from '../state/command.ts';
import { lockOfVirtualKey } from '../state/virtual-token.ts';
import { NAMES_MAX, tooLarge, tooMany } from '../wire/errors.ts';
import { error, OK, type Reply } from '../wire/reply.ts';
import { ALL_KEYS, keysAt, NOT_FOR_LOCKS, noKeys } from './row.ts';

function multi(session: ClientSession): Reply {
  if (session.multi.open !== undefined) return error('ERR MULTI calls can not be nested');
  const { watchedBytes: sizeBytes, watched } = session.multi;
  const words = watched.length;
  session.multi.open = { held: [], sizeBytes, commands: 0, words, slowLocal: 0, failed: false };
  return OK;
}

function discard(session: ClientSession): Reply {
  if (session.multi.open === undefined) return error('ERR DISCARD without MULTI');
  session.multi.discard();
  return OK;
}

/** Returns each key's last revision, or 0 if it is absent. `watched` stores them. */
function watch(execution: Execution, argv: readonly ByteString[]): Reply {
  return argv.slice(1).map((key) => execution.get(key)?.modRevision ?? 0);
}

function watched(
  session: ClientSession,
  argv: readonly ByteString[],
  reply: Reply,
  db: number,
): Reply {
  const revisions = reply as readonly number[];
  revisions.forEach((revision, i) => {
    const named = argv[i + 1]!;
    const key = lockOfVirtualKey(session.server.replica.state, named) ?? named;
    session.server.watches.add(session.multi, { db, key, revision });
  });
  return keptWatched(session);
}

/** The watched keys go into EXEC's entry. If they do not fit, EXEC will return null. */
export function keptWatched(session: ClientSession): Reply {
  const { watchedBytes } = session.multi;
  const isFew = session.multi.watched.length <= NAMES_MAX;
  if (isFew && watchedBytes <= LIMITS.commandBytesMaxRedis) return OK;
  session.server.watches.clear(session.multi);
  session.multi.dirty = true;
  return isFew ? tooLarge(watchedBytes) : tooMany('watched keys');
}

const FLAGS = ['noscript', 'loading', 'stale', 'fast'] as const;

/** EXEC has neither `run` nor `local`: the session builds its entry from the queued commands. */
export const transactionCommands: readonly SessionCommand[] = [
  {
    name: 'multi',
    arity: 1,
    flags: FLAGS,
    ...noKeys('open'),
    categories: ['transaction'],
    summary: 'Opens a transaction.',
    local: multi,
  },
  {
    name: 'exec',
    arity: 1,
    flags: ['noscript', 'loading', 'stale'],
    ...noKeys('open'),
    categories: ['transaction'],
    summary: 'Runs the transaction.',
  },
  {
    name: 'discard',
    arity: 1,
    flags: FLAGS,
    ...noKeys('open'),
    categories: ['transaction'],
    summary: 'Drops the transaction.',
    exclusive: true,
    local: discard,
  },
  {
    name: 'watch',
    arity: -2,
    flags: [...FLAGS, 'readonly'],
    ...keysAt(ALL_KEYS, 'RO'),
    ...NOT_FOR_LOCKS,
    categories: ['transaction'],
    isDataless: true,
    summary: 'Makes EXEC depend on keys staying as they are.',
    run: watch,
    completed: watched,
    watches: true,
  },
  {
    name: 'unwatch',
    arity: 1,
    flags: FLAGS,
    ...noKeys('open'),
    categories: ['transaction'],
    summary: 'Forgets watched keys.',
    exclusive: true,
    local(session) {
      session.server.watches.clear(session.multi);
      return OK;
    },
  },
];
