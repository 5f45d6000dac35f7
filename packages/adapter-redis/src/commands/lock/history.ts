import type { ByteString } from '@lockstep/model';
import type { RecordedLockEvent } from '@lockstep/replica';
import type { ClientSession, SessionCommand } from '../../local/client-session.ts';
import { redisKeyspaces } from '../../state/keyspaces.ts';
import { CommandError, NOT_POSITIVE, SYNTAX_ERROR } from '../../wire/errors.ts';
import { requireInteger } from '../../wire/integer.ts';
import type { Reply } from '../../wire/reply.ts';
import { FOR_LOCKS, keysAt, SUBCOMMAND_KEY } from '../row.ts';

type Recorded = (() => readonly RecordedLockEvent[]) | undefined;

/** What this member has recorded of a lock, newest first. */
function history(session: ClientSession, argv: readonly ByteString[], recorded?: Recorded): Reply {
  const [word, text, ...rest] = argv.slice(3);
  const isCount = word === undefined || (word.toUpperCase() === 'COUNT' && text !== undefined);
  if (!isCount || rest.length > 0) throw new CommandError(SYNTAX_ERROR);
  const count = text === undefined ? Number.POSITIVE_INFINITY : Number(requireInteger(text));
  if (count < 1) throw new CommandError(NOT_POSITIVE);
  const { lockHistory, replica } = session.server;
  const events = lockHistory.of(replica.state, session.db, argv[2]!, recorded).slice(0, count);
  return events.map(({ name, token, owner, wallMs, client }): Reply => {
    const items: Reply[] = ['event', name, 'token', token, 'owner', owner];
    return { kind: 'map', items: [...items, 'time', wallMs, 'client', client] };
  });
}

export const lockHistory: SessionCommand = {
  name: 'lock|history',
  arity: -3,
  flags: ['readonly'],
  ...keysAt(SUBCOMMAND_KEY, 'RO access'),
  ...FOR_LOCKS,
  categories: ['lock'],
  summary: 'Who had a lock, and how each lost it.',
  local: history,
  exclusive: true,
  prefetch(session, argv, done) {
    const { server, db: selected, multi } = session;
    const select = multi.open?.held.findLast(({ spec }) => spec.name === 'select');
    const asked = Number(select?.argv[1]);
    const db = redisKeyspaces[asked] === undefined ? selected : asked;
    server.lockHistory.read(
      db,
      argv[2]!,
      () => session.closed,
      (recorded) => done(() => history(session, argv, session.db === db ? recorded : undefined)),
    );
  },
};
