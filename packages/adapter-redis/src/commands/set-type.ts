import { type ByteString, distinctNames, NameMap, SINCE } from '@lockstep/model';
import type { CommandSpec, Execution } from '../state/command.ts';
import { type Collection, type Element, sizeOf } from '../state/value.ts';
import { getCollection } from '../values/access.ts';
import { countOf, notNegative, randomCount, scanCommand } from '../values/collection-command.ts';
import { manyKeysAt } from '../values/many-keys.ts';
import {
  chooseMembers,
  membersOf,
  memberValue,
  putMembers,
  removeMembers,
  storeMembers,
} from '../values/members.ts';
import { CommandError, NOT_POSITIVE, SYNTAX_ERROR } from '../wire/errors.ts';
import { parseInteger } from '../wire/integer.ts';
import type { Reply } from '../wire/reply.ts';
import {
  ALL_KEYS,
  countedKeys,
  family,
  GROW,
  GROW_FAST,
  keysAt,
  NOT_FOR_LOCKS,
  oneKey,
  READ,
  READ_FAST,
  TWO_KEYS,
  WRITE_FAST,
} from './row.ts';

function* members(execution: Execution, set: Collection | undefined): Generator<ByteString> {
  for (const { name } of membersOf(execution, set)) yield name;
}

function has(execution: Execution, set: Collection | undefined, member: ByteString): boolean {
  return memberValue(execution, set, member) !== undefined;
}

const asSet = (items: readonly Reply[]): Reply => ({ kind: 'set', items });

const getSet = (execution: Execution, key: ByteString) => getCollection(execution, key, 'set');

const asElement = (name: ByteString): Element => ({ name, value: null });

/** The members must not be in the set yet. */
function insert(
  execution: Execution,
  key: ByteString,
  set: Collection | undefined,
  added: readonly ByteString[],
): void {
  putMembers(execution, key, 'set', set, added.map(asElement));
}

function sadd(execution: Execution, argv: readonly ByteString[]): Reply {
  const key = argv[1]!;
  const set = getSet(execution, key);
  const added = distinctNames(argv.slice(2)).filter((member) => !has(execution, set, member));
  if (added.length === 0) return 0;
  insert(execution, key, set, added);
  execution.notify('s', 'sadd', key);
  return added.length;
}

function srem(execution: Execution, argv: readonly ByteString[]): Reply {
  const set = getSet(execution, argv[1]!);
  if (set === undefined) return 0;
  const gone = distinctNames(argv.slice(2)).filter((member) => has(execution, set, member));
  if (gone.length > 0) removeMembers(execution, argv[1]!, set, gone, 'by name', 's', 'srem');
  return gone.length;
}

function smove(execution: Execution, argv: readonly ByteString[]): Reply {
  const [, from, to, member] = argv as [ByteString, ByteString, ByteString, ByteString];
  const source = getSet(execution, from);
  if (source === undefined) return 0;
  const target = getSet(execution, to);
  if (!has(execution, source, member)) return 0;
  if (from === to) return 1;
  const present = has(execution, target, member);
  removeMembers(execution, from, source, [member], 'by name', 's', 'srem');
  if (!present) insert(execution, to, target, [member]);
  execution.notify('s', 'sadd', to);
  return 1;
}

function sismember(execution: Execution, argv: readonly ByteString[]): Reply {
  return has(execution, getSet(execution, argv[1]!), argv[2]!) ? 1 : 0;
}

function smismember(execution: Execution, argv: readonly ByteString[]): Reply {
  const set = getSet(execution, argv[1]!);
  return argv.slice(2).map((member) => (has(execution, set, member) ? 1 : 0));
}

function scard(execution: Execution, argv: readonly ByteString[]): Reply {
  return sizeOf(getSet(execution, argv[1]!));
}

function smembers(execution: Execution, argv: readonly ByteString[]): Reply {
  return asSet([...members(execution, getSet(execution, argv[1]!))]);
}

function choose(execution: Execution, set: Collection, count: number): ByteString[] {
  return chooseMembers(execution, set, count).map(({ name }) => name);
}

function spop(execution: Execution, argv: readonly ByteString[]): Reply {
  if (argv.length > 3) throw new CommandError(SYNTAX_ERROR);
  const count = argv[2] === undefined ? undefined : notNegative(argv[2], NOT_POSITIVE);
  const key = argv[1]!;
  const set = getSet(execution, key);
  if (set === undefined || count === 0) return count === undefined ? null : asSet([]);
  const chosen = choose(execution, set, count ?? 1);
  removeMembers(execution, key, set, chosen, 'by pop', 's', 'spop');
  return count === undefined ? chosen[0]! : asSet(chosen);
}

function srandmember(execution: Execution, argv: readonly ByteString[]): Reply {
  if (argv.length > 3) throw new CommandError(SYNTAX_ERROR);
  const count = argv[2] === undefined ? undefined : randomCount(argv[2]);
  const set = getSet(execution, argv[1]!);
  if (set === undefined) return count === undefined ? null : [];
  return count === undefined ? choose(execution, set, 1)[0]! : choose(execution, set, count);
}

type Combination = (
  execution: Execution,
  sets: readonly (Collection | undefined)[],
) => Iterable<ByteString>;

function* intersection(
  execution: Execution,
  sets: readonly (Collection | undefined)[],
): Generator<ByteString> {
  // Iterate over the smallest set. A missing one makes the result empty at once.
  const bySize = [...sets].sort((a, b) => sizeOf(a) - sizeOf(b));
  const [smallest, ...others] = bySize;
  for (const { name: member } of membersOf(execution, smallest, true)) {
    if (others.every((other) => has(execution, other, member))) yield member;
  }
}

function* union(
  execution: Execution,
  sets: readonly (Collection | undefined)[],
): Generator<ByteString> {
  const seen = execution.reader.featureLevel >= SINCE.largeRequests && new NameMap<true>();
  for (const [i, set] of sets.entries()) {
    for (const member of members(execution, set)) {
      // Older levels search the earlier sets for duplicates, and pay for each search.
      const isNew = seen
        ? !seen.has(member)
        : sets.findIndex((each, j) => j === i || has(execution, each, member)) === i;
      if (seen) seen.set(member, true);
      if (isNew) yield member;
    }
  }
}

function* difference(
  execution: Execution,
  [first, ...others]: readonly (Collection | undefined)[],
): Generator<ByteString> {
  for (const member of members(execution, first)) {
    if (!others.some((other) => has(execution, other, member))) yield member;
  }
}

function combined(combination: Combination) {
  return (execution: Execution, argv: readonly ByteString[]): Reply => {
    const sets = argv.slice(1).map((key) => getSet(execution, key));
    return asSet([...combination(execution, sets)]);
  };
}

function stored(combination: Combination, event: ByteString) {
  return (execution: Execution, argv: readonly ByteString[]): Reply => {
    const sets = argv.slice(2).map((key) => getSet(execution, key));
    const found = Array.from(combination(execution, sets), asElement);
    return storeMembers(execution, argv[1]!, 'set', found, event);
  };
}

function sintercard(execution: Execution, argv: readonly ByteString[]): Reply {
  const keys = manyKeysAt(1)(argv);
  if (keys === undefined) {
    const count = parseInteger(argv[1]!);
    const isCount = count !== undefined && count > 0;
    throw new CommandError(
      isCount
        ? "ERR Number of keys can't be greater than number of args"
        : 'ERR numkeys should be greater than 0',
    );
  }
  const rest = argv.slice(2 + keys.length);
  let limit = 0;
  if (rest.length > 0) {
    if (rest.length !== 2 || rest[0]!.toUpperCase() !== 'LIMIT') {
      throw new CommandError(SYNTAX_ERROR);
    }
    limit = countOf(rest[1]!, "ERR LIMIT can't be negative");
    if (limit < 0) throw new CommandError("ERR LIMIT can't be negative");
  }
  let count = 0;
  for (const _ of intersection(
    execution,
    keys.map((key) => getSet(execution, key)),
  )) {
    count++;
    if (count === limit) break;
  }
  return count;
}

const { read, write } = family(['set'], SINCE.redisCollections);

export const setTypeCommands: readonly CommandSpec[] = [
  write('sadd', -3, GROW_FAST, oneKey('RW insert'), 'Adds members to a set.', sadd, NOT_FOR_LOCKS),
  write(
    'srem',
    -3,
    WRITE_FAST,
    oneKey('RW delete'),
    'Removes members of a set.',
    srem,
    NOT_FOR_LOCKS,
  ),
  write(
    'smove',
    4,
    WRITE_FAST,
    keysAt(TWO_KEYS, 'RW access delete', 'RW insert'),
    'Moves a member to another set.',
    smove,
    NOT_FOR_LOCKS,
  ),
  read('sismember', 3, READ_FAST, oneKey('RO'), 'Whether a set has a member.', sismember),
  read('smismember', -3, READ_FAST, oneKey('RO access'), 'Which members a set has.', smismember),
  read('scard', 2, READ_FAST, oneKey('RO'), 'Counts the members of a set.', scard),
  read('smembers', 2, READ, oneKey('RO access'), 'Lists the members of a set.', smembers),
  write(
    'spop',
    -2,
    WRITE_FAST,
    oneKey('RW access delete'),
    'Removes and returns some members.',
    spop,
    NOT_FOR_LOCKS,
  ),
  read('srandmember', -2, READ, oneKey('RO access'), 'Returns some members.', srandmember),
  read(
    'sscan',
    -3,
    READ,
    oneKey('RO access'),
    'Iterates over a set.',
    scanCommand(getSet, ({ name }) => [name]),
  ),
  read(
    'sinter',
    -2,
    READ,
    keysAt(ALL_KEYS, 'RO access'),
    'Members that all sets have.',
    combined(intersection),
  ),
  read(
    'sunion',
    -2,
    READ,
    keysAt(ALL_KEYS, 'RO access'),
    'Members that any set has.',
    combined(union),
  ),
  read(
    'sdiff',
    -2,
    READ,
    keysAt(ALL_KEYS, 'RO access'),
    'Members that only the first has.',
    combined(difference),
  ),
  write(
    'sinterstore',
    -3,
    GROW,
    keysAt(ALL_KEYS, 'RW update', 'RO access'),
    'SINTER, kept.',
    stored(intersection, 'sinterstore'),
    NOT_FOR_LOCKS,
  ),
  write(
    'sunionstore',
    -3,
    GROW,
    keysAt(ALL_KEYS, 'OW update', 'RO access'),
    'SUNION, kept.',
    stored(union, 'sunionstore'),
    NOT_FOR_LOCKS,
  ),
  write(
    'sdiffstore',
    -3,
    GROW,
    keysAt(ALL_KEYS, 'OW update', 'RO access'),
    'SDIFF, kept.',
    stored(difference, 'sdiffstore'),
    NOT_FOR_LOCKS,
  ),
  read(
    'sintercard',
    -3,
    READ,
    countedKeys(1, manyKeysAt(1), 'RO access'),
    'Counts what all sets have.',
    sintercard,
  ),
];
