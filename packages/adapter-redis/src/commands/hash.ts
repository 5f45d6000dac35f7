import { type ByteString, distinctNames, SINCE } from '@lockstep/model';
import { ownerAfterKey } from '../local/locks/removal.ts';
import type { CommandSpec, Execution } from '../state/command.ts';
import { bridgedValue, ownerAsText } from '../state/locks/bridge.ts';
import { type Element, sizeOf } from '../state/value.ts';
import { getCollection } from '../values/access.ts';
import { randomCount, scanCommand } from '../values/collection-command.ts';
import { formatSum, parseLongDouble } from '../values/long-double.ts';
import {
  chooseMembers,
  membersOf,
  memberValue,
  putMembers,
  removeMembers,
  withoutRepeats,
} from '../values/members.ts';
import { CommandError, OVERFLOW, SYNTAX_ERROR, wrongArity } from '../wire/errors.ts';
import { addIntegers, parseInteger, requireInteger } from '../wire/integer.ts';
import { flatItems, OK, type Reply } from '../wire/reply.ts';
import {
  type Effects,
  FOR_LOCKS,
  family,
  GROW_FAST,
  oneKey,
  READ,
  READ_FAST,
  WRITE_FAST,
} from './row.ts';

const getHash = (execution: Execution, key: ByteString) => getCollection(execution, key, 'hash');

function fieldOf(execution: Execution, argv: readonly ByteString[]): ByteString | undefined {
  const kind = bridgedValue(execution, argv[1]!)?.kind;
  if (kind === 'string' || (kind === 'zset' && ownerAsText(execution, argv[1]!))) return undefined;
  const value = memberValue(execution, getHash(execution, argv[1]!), argv[2]!) as
    | ByteString
    | undefined;
  execution.spendBytes(value?.length ?? 0);
  return value;
}

/** HSET and HMSET. A repeated field gets its last value, at its first position. */
function setFields(execution: Execution, argv: readonly ByteString[]): number {
  const hash = getHash(execution, argv[1]!);
  const fields = new Array<Element>((argv.length - 2) >> 1);
  for (let i = 0; i < fields.length; i++)
    fields[i] = { name: argv[2 + 2 * i]!, value: argv[3 + 2 * i]! };
  const elements = withoutRepeats(fields);
  const added = putMembers(execution, argv[1]!, 'hash', hash, elements);
  execution.notify('h', 'hset', argv[1]!);
  return added;
}

function hset(execution: Execution, argv: readonly ByteString[]): Reply {
  return argv.length % 2 === 1 ? wrongArity('hset') : setFields(execution, argv);
}

function hmset(execution: Execution, argv: readonly ByteString[]): Reply {
  if (argv.length % 2 === 1) return wrongArity('hmset');
  setFields(execution, argv);
  return OK;
}

function hsetnx(execution: Execution, argv: readonly ByteString[]): Reply {
  return fieldOf(execution, argv) === undefined ? setFields(execution, argv) : 0;
}

function hmget(execution: Execution, argv: readonly ByteString[]): Reply {
  const hash = getHash(execution, argv[1]!);
  return argv.slice(2).map((name) => {
    const value = (memberValue(execution, hash, name) ?? null) as ByteString | null;
    execution.spendBytes(value?.length ?? 0);
    return value;
  });
}

function hdel(execution: Execution, argv: readonly ByteString[]): Reply {
  const hash = getHash(execution, argv[1]!);
  if (hash === undefined) return 0;
  const names = distinctNames(argv.slice(2));
  const gone = names.filter((name) => memberValue(execution, hash, name) !== undefined);
  if (gone.length > 0) removeMembers(execution, argv[1]!, hash, gone, 'by name', 'h', 'hdel');
  return gone.length;
}

function putField(
  execution: Execution,
  [, key, name]: readonly ByteString[],
  value: ByteString,
  event: ByteString,
): void {
  const hash = getHash(execution, key!);
  putMembers(execution, key!, 'hash', hash, [{ name: name!, value }], 'adjusted');
  execution.notify('h', event, key!);
}

function hincrby(execution: Execution, argv: readonly ByteString[]): Reply {
  const by = requireInteger(argv[3]!);
  const present = parseInteger(fieldOf(execution, argv) ?? '0');
  if (present === undefined) throw new CommandError('ERR hash value is not an integer');
  const sum = addIntegers(present, by);
  if (sum === undefined) throw new CommandError(OVERFLOW);
  putField(execution, argv, String(sum), 'hincrby');
  return sum;
}

function hincrbyfloat(execution: Execution, argv: readonly ByteString[]): Reply {
  const by = parseLongDouble(execution, argv[3]!);
  if (by === undefined) throw new CommandError('ERR value is not a valid float');
  if (by === 'infinite') throw new CommandError('ERR value is NaN or Infinity');
  const present = parseLongDouble(execution, fieldOf(execution, argv) ?? '0');
  if (present === undefined) throw new CommandError('ERR hash value is not a float');
  const shown = formatSum(present, by);
  if (shown === undefined) throw new CommandError('ERR increment would produce NaN or Infinity');
  putField(execution, argv, shown, 'hincrbyfloat');
  return shown;
}

const nameOf = ({ name }: Element): Reply[] => [name];
const textIn = ({ value }: Element): Reply[] => [value];
const pairOf = ({ name, value }: Element): Reply[] => [name, value];

function list(shown: (element: Element) => Reply[]) {
  return (execution: Execution, argv: readonly ByteString[]): Reply[] =>
    flatItems(membersOf(execution, getHash(execution, argv[1]!)), shown);
}

function hrandfield(execution: Execution, argv: readonly ByteString[]): Reply {
  const withValues = argv[3]?.toUpperCase() === 'WITHVALUES';
  const count = argv[2] === undefined ? undefined : randomCount(argv[2]);
  if (argv.length > 4 || (argv.length === 4 && !withValues)) throw new CommandError(SYNTAX_ERROR);
  const hash = getHash(execution, argv[1]!);
  if (hash === undefined) return count === undefined ? null : [];
  if (count === undefined) return chooseMembers(execution, hash, 1)[0]!.name;
  const chosen = chooseMembers(execution, hash, count);
  return withValues
    ? { kind: 'pairs', items: flatItems(chosen, pairOf) }
    : flatItems(chosen, nameOf);
}

const { read, write } = family(['hash'], SINCE.redisCollections);
/** Redisson keeps a lock's holder in a hash. */
const HOLDS: Effects = { ...FOR_LOCKS, bridged: { served: 'hash' } };

export const hashCommands: readonly CommandSpec[] = [
  write('hset', -4, GROW_FAST, oneKey('RW update'), 'Sets fields of a hash.', hset, HOLDS),
  write(
    'hmset',
    -4,
    GROW_FAST,
    oneKey('RW update'),
    'Sets fields of a hash; use HSET.',
    hmset,
    HOLDS,
  ),
  write(
    'hsetnx',
    4,
    GROW_FAST,
    oneKey('RW insert'),
    'Sets a field that does not exist.',
    hsetnx,
    HOLDS,
  ),
  read('hget', 3, READ_FAST, oneKey('RO access'), 'Returns a field.', (execution, argv) => {
    return fieldOf(execution, argv) ?? null;
  }),
  read('hmget', -3, READ_FAST, oneKey('RO access'), 'Returns several fields.', hmget),
  read('hexists', 3, READ_FAST, oneKey('RO'), 'Whether a hash has a field.', (execution, argv) => {
    if (execution.inScript) execution.tx?.late?.checked(argv[1]!);
    return fieldOf(execution, argv) === undefined ? 0 : 1;
  }),
  read('hstrlen', 3, READ_FAST, oneKey('RO'), 'Length of a field.', (execution, argv) => {
    return fieldOf(execution, argv)?.length ?? 0;
  }),
  read('hlen', 2, READ_FAST, oneKey('RO'), 'Counts the fields.', (execution, argv) => {
    return sizeOf(getHash(execution, argv[1]!));
  }),
  write('hdel', -3, WRITE_FAST, oneKey('RW delete'), 'Removes fields.', hdel, {
    ...FOR_LOCKS,
    removal: ownerAfterKey,
  }),
  write(
    'hincrby',
    4,
    GROW_FAST,
    oneKey('RW access update'),
    'Adds to an integer in a field.',
    hincrby,
    HOLDS,
  ),
  write(
    'hincrbyfloat',
    4,
    GROW_FAST,
    oneKey('RW access update'),
    'Adds to a number in a field.',
    hincrbyfloat,
    { bridged: { refused: 'Hash' }, removal: undefined },
  ),
  read('hkeys', 2, READ, oneKey('RO access'), 'Lists the names of the fields.', list(nameOf)),
  read('hvals', 2, READ, oneKey('RO access'), 'Lists the values of the fields.', list(textIn)),
  read(
    'hgetall',
    2,
    READ,
    oneKey('RO access'),
    'Lists fields with their values.',
    (execution, argv) => {
      return { kind: 'map', items: list(pairOf)(execution, argv) };
    },
  ),
  read('hrandfield', -2, READ, oneKey('RO access'), 'Returns some fields.', hrandfield),
  read(
    'hscan',
    -3,
    READ,
    oneKey('RO access'),
    'Iterates over a hash.',
    scanCommand(getHash, pairOf, nameOf),
  ),
];
