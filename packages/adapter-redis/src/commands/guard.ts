import type { ByteString } from '@lockstep/model';
import { FENCED_WRITE } from '@lockstep/state-machine';
import { type CommandSpec, type Execution, hasFlag } from '../state/command.ts';
import { admitToken, heldLock, namedFence, parseToken, raisesFence } from '../state/fence.ts';
import { noteUseAsLock } from '../state/locks/value-use.ts';
import { REDIS_PROTOCOL } from '../state/notification.ts';
import { writing } from '../values/access.ts';
import { CommandError } from '../wire/errors.ts';
import { error, isError, type Reply } from '../wire/reply.ts';
import { FOR_LOCKS, keysAt } from './row.ts';

export const NOT_GUARDED = error('ERR This command cannot be guarded');

/** Index of the guarded command: after `HIGH name token`, or after `lockkey token`. */
function commandAt(argv: readonly ByteString[]): number {
  return raisesFence(argv) ? 4 : 3;
}

/** GUARD lockkey token command …, GUARD HIGH name token command …. */
function guard(execution: Execution, argv: readonly ByteString[]): Reply {
  const at = commandAt(argv);
  const words = argv.slice(at);
  if (words.length === 0) return error("ERR wrong number of arguments for 'guard' command");
  const spec = execution.resolve(words) as CommandSpec | Reply;
  if (isError(spec as Reply)) return spec as Reply;
  const command = spec as CommandSpec;
  if (command.run === undefined || hasFlag(command, 'no_multi')) {
    return NOT_GUARDED;
  }
  const token = parseToken(argv[at - 1]!);
  if (at === 4) admitToken(writing(execution), namedFence(execution, argv[2]!), argv[2]!, token);
  else requireHeld(execution, argv[1]!, token);
  const { nested } = execution;
  execution.nested = true;
  const reply = execution.perform(command, words);
  execution.nested = nested;
  return reply;
}

function requireHeld(execution: Execution, key: ByteString, token: number): void {
  const record = heldLock(execution, key);
  const current = record?.token;
  if (current === token) noteUseAsLock(record);
  if (current === token) return;
  execution.tx?.emit(FENCED_WRITE, REDIS_PROTOCOL);
  const shown = current ?? 'none';
  throw new CommandError(`FENCED Stale token ${token} for '${key}', current is ${shown}`);
}

/** `keys` is empty because COMMAND GETKEYS finds the keys through `wraps`. */
export const guardCommands: readonly CommandSpec[] = [
  {
    name: 'guard',
    arity: -4,
    flags: ['write', 'movablekeys'],
    ...keysAt([0, 0, 0], 'RW access update variable_flags'),
    search: ['unknown'],
    categories: ['lock'],
    isDataless: true,
    ...FOR_LOCKS,
    removal: (argv, { key, token }) =>
      !raisesFence(argv) && argv[1] === key && Number(argv[2]) === token ? 'release' : undefined,
    summary: 'Runs a command only under a valid fencing token.',
    run: guard,
    wraps: commandAt,
    identified: true,
  },
];
