import type { ByteString } from '@lockstep/model';
import type { ClientSession, LocalCommand, SessionCommand } from '../local/client-session.ts';
import { isCutOff } from '../local/modes.ts';
import { isReplica, masterOfReplica } from '../local/role.ts';
import type { Category, Execution, TenantRule } from '../state/command.ts';
import { NOT_POSITIVE } from '../wire/errors.ts';
import { parseInteger, requireInteger } from '../wire/integer.ts';
import { error, type Reply } from '../wire/reply.ts';
import { parseTimeoutMs } from '../wire/timeout.ts';
import { configCommands } from './config.ts';
import { info } from './info.ts';
import { noKeys } from './row.ts';

/** Log entries carry whole milliseconds, so the microseconds end in zeros. */
function time(execution: Execution): Reply {
  const { wall } = execution;
  const seconds = Math.floor(wall / 1000);
  return [String(seconds), String(Math.floor(wall - seconds * 1000) * 1000)];
}

/** How many other members certainly have every acknowledged write: a majority, minus one. */
function acknowledged(session: ClientSession): number {
  const voters = session.server.replica.state.members().filter(({ learner }) => !learner).length;
  return Math.floor(voters / 2);
}

function wait(session: ClientSession, argv: readonly ByteString[]): Reply {
  requireInteger(argv[1]!);
  parseTimeoutMs(argv[2]!);
  return acknowledged(session);
}

function waitaof(session: ClientSession, argv: readonly ByteString[]): Reply {
  const local = requireInteger(argv[1]!);
  if (local < 0 || local > 1) return error('ERR value is out of range, value must between 0 and 1');
  if ((parseInteger(argv[2]!) ?? -1) < 0) return error(NOT_POSITIVE);
  parseTimeoutMs(argv[3]!);
  return [1, acknowledged(session)];
}

function role({ server, mode, authenticated }: ClientSession): Reply {
  // A guest of the Sentinel port cannot use it as a replica.
  if (authenticated && isReplica(server, mode)) {
    const { appliedIndex } = server.replica.status();
    const master = masterOfReplica(server, mode);
    const link = isCutOff(server, mode) ? 'connect' : 'connected';
    return ['slave', master?.host ?? '', master?.port ?? 0, link, appliedIndex];
  }
  if (mode === 'sentinel') return ['sentinel', [server.sentinelName]];
  return ['master', server.replica.state.appliedIndex, []];
}

const DEBUG_DENIED =
  'ERR DEBUG command not allowed. If the enable-debug-command option is set to "local", you can ' +
  'run it from a local connection, otherwise you need to set this option in the configuration ' +
  'file, and then restart the server.';

function local(
  name: string,
  arity: number,
  flags: SessionCommand['flags'],
  category: Category,
  tenants: TenantRule,
  summary: string,
  local: LocalCommand,
): SessionCommand {
  return {
    name,
    arity,
    flags,
    ...noKeys(tenants),
    categories: [category],
    summary,
    local,
    exclusive: true,
  };
}

export const serverCommands: readonly SessionCommand[] = [
  {
    name: 'time',
    arity: 1,
    flags: ['readonly', 'loading', 'stale', 'fast'],
    ...noKeys('open'),
    categories: [],
    isDataless: true,
    summary: 'Wall time of the cluster.',
    run: time,
  },
  local('info', -1, ['loading', 'stale'], 'dangerous', 'filtered', 'Describes this member.', info),
  local(
    'role',
    1,
    ['noscript', 'loading', 'stale', 'fast'],
    'admin',
    'open',
    'Every member is a master.',
    role,
  ),
  local(
    'wait',
    3,
    ['noscript'],
    'connection',
    'open',
    'What was answered is on a majority already.',
    wait,
  ),
  local(
    'waitaof',
    4,
    ['noscript'],
    'connection',
    'open',
    'What was answered is synced already.',
    waitaof,
  ),
  local(
    'debug',
    -2,
    ['admin', 'noscript', 'loading', 'stale'],
    'admin',
    'closed',
    'Not allowed.',
    () => error(DEBUG_DENIED),
  ),
  ...configCommands,
];
