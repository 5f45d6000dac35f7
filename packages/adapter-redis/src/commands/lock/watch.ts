import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import { noPermission } from '../../acl/access.ts';
import type { ClientSession, SessionCommand } from '../../local/client-session.ts';
import { lockChannel, lockState } from '../../local/locks/channel.ts';
import type { Execution } from '../../state/command.ts';
import { parseToken } from '../../state/fence.ts';
import { CommandError, SYNTAX_ERROR } from '../../wire/errors.ts';
import { error, type Reply } from '../../wire/reply.ts';
import { NAME_BYTES_MAX, refusesMore } from '../pubsub.ts';
import { FOR_LOCKS, keysAt, SUBCOMMAND_KEY } from '../row.ts';
import { keptWatched } from '../transaction.ts';

/** Returns the lock's state, or the given token. `watch` subscribes on this same state. */
function look(execution: Execution, argv: readonly ByteString[]): Reply {
  const [, , key, token, ...rest] = argv as [ByteString, ByteString, ByteString, ...ByteString[]];
  if (rest.length > 0) throw new CommandError(SYNTAX_ERROR);
  if (token !== undefined) return parseToken(token);
  if (lockChannel(execution.db, key).length > NAME_BYTES_MAX) {
    throw new CommandError(`ERR name is longer than ${NAME_BYTES_MAX} bytes`);
  }
  return lockState(execution.reader, execution.db, key, execution.get(key));
}

function watch(
  session: ClientSession,
  argv: readonly ByteString[],
  reply: Reply,
  db: number,
): Reply {
  const key = argv[2]!;
  if (typeof reply === 'number') {
    session.server.watches.add(session.multi, { db, key, revision: 0, token: reply });
    return keptWatched(session);
  }
  const channel = lockChannel(db === session.tenant?.database ? 0 : db, key);
  if (!session.mayHear('channel', channel)) {
    const refusal = { reason: 'channel', object: channel } as const;
    session.denied(refusal, 'toplevel');
    return error(noPermission(refusal));
  }
  const excess = refusesMore(session, [channel]);
  if (excess !== undefined) return excess;
  session.subscribe('channel', channel);
  const { counts } = session;
  const count = counts.channel + counts.pattern;
  const subscribed: Reply = { kind: 'push', items: ['subscribe', channel, count] };
  return {
    kind: 'many',
    items: [subscribed, { kind: 'push', items: ['message', channel, reply] }],
  };
}

/**
 * LOCK WATCH key subscribes to changes of holder, and sends the current state first. LOCK WATCH key
 * token makes the next EXEC depend on the lock being held under that token.
 */
export const lockWatch: SessionCommand = {
  name: 'lock|watch',
  arity: -3,
  flags: ['readonly', 'pubsub', 'noscript', 'no_multi'],
  ...keysAt(SUBCOMMAND_KEY, 'RO access'),
  ...FOR_LOCKS,
  categories: ['lock'],
  summary: 'Tells when a lock changes hands, or makes EXEC depend on a token.',
  run: look,
  completed: watch,
  watches: true,
  level: SINCE.redisCommands,
};
