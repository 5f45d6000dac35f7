import type { ByteString } from '@lockstep/model';
import type { DoorSession, SessionCommand } from '../local/door-session.ts';
import { isReplica, publishedMembers } from '../local/face.ts';
import type { Execution } from '../state/command.ts';
import { NOT_POSITIVE } from '../wire/errors.ts';
import { parseInteger, requireInteger } from '../wire/integer.ts';
import { error, type Reply } from '../wire/reply.ts';
import { parseTimeoutMs } from '../wire/timeout.ts';
import { configCommands } from './config.ts';
import { info } from './info.ts';

/** Log entries carry whole milliseconds, so the microseconds end in zeros. */
function time(execution: Execution): Reply {
  const { wall } = execution;
  const seconds = Math.floor(wall / 1000);
  return [String(seconds), String(Math.floor(wall - seconds * 1000) * 1000)];
}

/** How many other members certainly have every acknowledged write: a majority, minus one. */
function acknowledged(session: DoorSession): number {
  const voters = session.door.replica.state.members().filter(({ learner }) => !learner).length;
  return Math.floor(voters / 2);
}

function wait(session: DoorSession, argv: readonly ByteString[]): Reply {
  requireInteger(argv[1]!);
  parseTimeoutMs(argv[2]!);
  return acknowledged(session);
}

function waitaof(session: DoorSession, argv: readonly ByteString[]): Reply {
  const local = requireInteger(argv[1]!);
  if (local < 0 || local > 1) return error('ERR value is out of range, value must between 0 and 1');
  if ((parseInteger(argv[2]!) ?? -1) < 0) return error(NOT_POSITIVE);
  parseTimeoutMs(argv[3]!);
  return [1, acknowledged(session)];
}

function role({ door, face }: DoorSession): Reply {
  if (face === 'sentinel') return ['sentinel', [door.sentinelName]];
  if (isReplica(door, face)) {
    const { leader, appliedIndex } = door.replica.status();
    const master = publishedMembers(door, 'redis-cluster').find(({ member }) => member === leader);
    return ['slave', master?.host ?? '', master?.port ?? 0, 'connected', appliedIndex];
  }
  return ['master', door.replica.state.appliedIndex, []];
}

const DEBUG_DENIED =
  'ERR DEBUG command not allowed. If the enable-debug-command option is set to "local", you can ' +
  'run it from a local connection, otherwise you need to set this option in the configuration ' +
  'file, and then restart the server.';

const NO_KEYS = [0, 0, 0] as const;

function atDoor(
  name: string,
  arity: number,
  flags: SessionCommand['flags'],
  summary: string,
  door: NonNullable<SessionCommand['door']>,
): SessionCommand {
  return { name, arity, flags, keys: NO_KEYS, summary, door, exclusive: true };
}

export const serverCommands: readonly SessionCommand[] = [
  {
    name: 'time',
    arity: 1,
    flags: ['readonly', 'loading', 'stale', 'fast'],
    keys: NO_KEYS,
    summary: 'Wall time of the cluster.',
    run: time,
  },
  atDoor('info', -1, ['loading', 'stale'], 'Describes this member.', info),
  atDoor('role', 1, ['noscript', 'loading', 'stale', 'fast'], 'Every member is a master.', role),
  atDoor('wait', 3, ['noscript'], 'What was answered is on a majority already.', wait),
  atDoor('waitaof', 4, ['noscript'], 'What was answered is synced already.', waitaof),
  atDoor('debug', -2, ['admin', 'noscript', 'loading', 'stale'], 'Not allowed.', () =>
    error(DEBUG_DENIED),
  ),
  ...configCommands,
];
