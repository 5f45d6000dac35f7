import { type ByteString, distinctNames, NameMap, SINCE } from '@lockstep/model';
import { readSteps } from '../state/collections.ts';
import type { CommandSpec, Execution } from '../state/command.ts';
import { comesBefore } from '../state/score-order.ts';
import { type Collection, type Element, elementBytes, sizeOf } from '../state/value.ts';
import { getCollection } from '../values/access.ts';
import { notNegative, randomCount, scanCommand } from '../values/collection-command.ts';
import {
  chooseMembers,
  memberValue,
  putMembers,
  removeMembers,
  scoresOf,
} from '../values/members.ts';
import {
  CommandError,
  NOT_A_FLOAT,
  NOT_POSITIVE,
  SYNTAX_ERROR,
  wrongArity,
} from '../wire/errors.ts';
import { parseFloatStrict } from '../wire/float.ts';
import { flatItems, NULL_ARRAY, type Reply } from '../wire/reply.ts';
import { doubleText } from '../wire/reply-writer.ts';
import {
  type Effects,
  FOR_LOCKS,
  family,
  GROW_FAST,
  NOT_FOR_LOCKS,
  oneKey,
  READ,
  READ_FAST,
  WRITE_FAST,
} from './row.ts';

export const getSorted = (execution: Execution, key: ByteString) =>
  getCollection(execution, key, 'zset');

export function score(value: number | undefined): Reply {
  return value === undefined ? null : { kind: 'double', value };
}

export const withScore = ({ name, value }: Element): Reply[] => [name, score(value as number)];

function scoreOf(
  execution: Execution,
  value: Collection | undefined,
  member: ByteString,
): number | undefined {
  return memberValue(execution, value, member) as number | undefined;
}

function parseScore(text: ByteString): number {
  const value = parseFloatStrict(text);
  if (value === undefined) throw new CommandError(NOT_A_FLOAT);
  return value;
}

const ADD_OPTIONS = ['NX', 'XX', 'GT', 'LT', 'CH', 'INCR'] as const;
type AddOption = (typeof ADD_OPTIONS)[number];

interface Addition {
  readonly options: ReadonlySet<AddOption>;
  readonly pairs: readonly (readonly [score: number, member: ByteString])[];
}

const NO_OPTIONS: ReadonlySet<AddOption> = new Set();

function parseAddition(argv: readonly ByteString[]): Addition {
  let options = NO_OPTIONS;
  let at = 2;
  for (; at < argv.length; at++) {
    const typed = argv[at]!.toUpperCase() as AddOption;
    if (!ADD_OPTIONS.includes(typed)) break;
    if (!options.has(typed)) options = new Set(options).add(typed);
  }
  const count = argv.length - at;
  if (count === 0 || count % 2 === 1) throw new CommandError(SYNTAX_ERROR);
  if (options.has('NX') && options.has('XX')) {
    throw new CommandError('ERR XX and NX options at the same time are not compatible');
  }
  if (Number(options.has('GT')) + Number(options.has('LT')) + Number(options.has('NX')) > 1) {
    throw new CommandError('ERR GT, LT, and/or NX options at the same time are not compatible');
  }
  if (options.has('INCR') && count > 2) {
    throw new CommandError('ERR INCR option supports a single increment-element pair');
  }
  const pairs = new Array<Addition['pairs'][number]>(count / 2);
  for (let i = 0; i < pairs.length; i++, at += 2) pairs[i] = [parseScore(argv[at]!), argv[at + 1]!];
  return { options, pairs };
}

/** The member's new score, or undefined if the options leave it unchanged. */
function admitted(
  { options }: Addition,
  present: number | undefined,
  next: number,
): number | undefined {
  if (present === undefined) return options.has('XX') ? undefined : next;
  if (options.has('NX')) return undefined;
  if (options.has('GT') && next <= present) return undefined;
  if (options.has('LT') && next >= present) return undefined;
  return next;
}

function zadd(execution: Execution, argv: readonly ByteString[]): Reply {
  const addition = parseAddition(argv);
  const { options, pairs } = addition;
  const set = getSorted(execution, argv[1]!);
  if (options.has('INCR')) return increment(execution, argv[1]!, addition);
  const changes = new NameMap<number>();
  let updated = 0;
  for (const [value, member] of pairs) {
    const present = changes.get(member) ?? scoreOf(execution, set, member);
    const next = admitted(addition, present, value);
    if (next === undefined || next === present) continue;
    if (present !== undefined) updated++;
    changes.set(member, next);
  }
  if (changes.size === 0) return 0;
  const elements = changes.map((name, value) => ({ name, value }));
  const added = putMembers(execution, argv[1]!, 'zset', set, elements);
  execution.notify('z', 'zadd', argv[1]!);
  return options.has('CH') ? added + updated : added;
}

function increment(execution: Execution, key: ByteString, addition: Addition): Reply {
  const [by, name] = addition.pairs[0]!;
  const set = getSorted(execution, key);
  const present = scoreOf(execution, set, name);
  const sum = present === undefined ? by : present + by;
  if (Number.isNaN(sum)) throw new CommandError('ERR resulting score is not a number (NaN)');
  const value = admitted(addition, present, sum);
  if (value === undefined) return null;
  if (value !== present) {
    putMembers(execution, key, 'zset', set, [{ name, value }], 'adjusted');
    execution.notify('z', 'zincr', key);
  }
  return score(value);
}

function zincrby(execution: Execution, argv: readonly ByteString[]): Reply {
  const pairs = [[parseScore(argv[2]!), argv[3]!] as const];
  return increment(execution, argv[1]!, { options: NO_OPTIONS, pairs });
}

function zrem(execution: Execution, argv: readonly ByteString[]): Reply {
  const set = getSorted(execution, argv[1]!);
  const members = distinctNames(argv.slice(2));
  const gone = members.filter((member) => scoreOf(execution, set, member) !== undefined);
  if (set !== undefined && gone.length > 0) {
    removeMembers(execution, argv[1]!, set, gone, 'by name', 'z', 'zrem');
  }
  return gone.length;
}

function rank(fromTop: boolean) {
  return (execution: Execution, argv: readonly ByteString[]): Reply => {
    if (argv.length > 4) return wrongArity(fromTop ? 'zrevrank' : 'zrank');
    const withScore = argv.length === 4;
    if (withScore && argv[3]!.toUpperCase() !== 'WITHSCORE') throw new CommandError(SYNTAX_ERROR);
    const set = getSorted(execution, argv[1]!);
    const value = scoreOf(execution, set, argv[2]!);
    if (set === undefined || value === undefined) return withScore ? NULL_ARRAY : null;
    const element = { name: argv[2]!, value };
    const position = scoresOf(execution, set).rank((other) => comesBefore(other, element));
    const counted = fromTop ? sizeOf(set) - 1 - position : position;
    return withScore ? [counted, { kind: 'double', value }] : counted;
  };
}

/** Pops the members with the lowest or highest scores. */
export function takeScored(
  execution: Execution,
  key: ByteString,
  set: Collection,
  count: number,
  highest: boolean,
): Element[] {
  const taken: Element[] = [];
  const order = scoresOf(execution, set).from(highest ? sizeOf(set) - 1 : 0, highest ? -1 : 1);
  for (const element of order) {
    if (taken.length === count) break;
    execution.spend(readSteps(set));
    execution.spendBytes(elementBytes(element));
    taken.push(element);
  }
  const names = taken.map(({ name }) => name);
  const event = highest ? 'zpopmax' : 'zpopmin';
  if (names.length > 0) removeMembers(execution, key, set, names, 'by pop', 'z', event);
  return taken;
}

function pop(highest: boolean) {
  return (execution: Execution, argv: readonly ByteString[]): Reply => {
    if (argv.length > 3) throw new CommandError(SYNTAX_ERROR);
    const count = argv[2] === undefined ? undefined : notNegative(argv[2], NOT_POSITIVE);
    const set = getSorted(execution, argv[1]!);
    if (set === undefined) return [];
    const items = flatItems(takeScored(execution, argv[1]!, set, count ?? 1, highest), withScore);
    return count === undefined ? items : { kind: 'pairs', items };
  };
}

function zrandmember(execution: Execution, argv: readonly ByteString[]): Reply {
  const count = argv[2] === undefined ? undefined : randomCount(argv[2]);
  const withScores = argv[3]?.toUpperCase() === 'WITHSCORES';
  if (argv.length > 4 || (argv.length === 4 && !withScores)) throw new CommandError(SYNTAX_ERROR);
  const set = getSorted(execution, argv[1]!);
  if (set === undefined) return count === undefined ? null : [];
  const chosen = chooseMembers(execution, set, count ?? 1);
  if (count === undefined) return chosen[0]!.name;
  if (withScores) return { kind: 'pairs', items: flatItems(chosen, withScore) };
  return chosen.map(({ name }) => name);
}

const shown = ({ name, value }: Element): Reply[] => [name, doubleText(value as number)];

const { read, write } = family(['sortedset'], SINCE.redisCollections);
export const SORTED_SET_EDIT: Effects = { ...NOT_FOR_LOCKS, bridged: { refused: 'SortedSet' } };

export const sortedSetCommands: readonly CommandSpec[] = [
  write('zadd', -4, GROW_FAST, oneKey('RW update'), 'Adds members with their scores.', zadd, {
    bridged: { served: 'zset' },
    removal: undefined,
  }),
  write(
    'zincrby',
    4,
    GROW_FAST,
    oneKey('RW access update'),
    'Adds to a score.',
    zincrby,
    SORTED_SET_EDIT,
  ),
  write('zrem', -3, WRITE_FAST, oneKey('RW delete'), 'Removes members.', zrem, FOR_LOCKS),
  read('zcard', 2, READ_FAST, oneKey('RO'), 'Counts the members.', (execution, argv) => {
    return sizeOf(getSorted(execution, argv[1]!));
  }),
  read('zscore', 3, READ_FAST, oneKey('RO access'), 'Score of a member.', (execution, argv) => {
    return score(scoreOf(execution, getSorted(execution, argv[1]!), argv[2]!));
  }),
  read('zmscore', -3, READ_FAST, oneKey('RO access'), 'Scores of members.', (execution, argv) => {
    const set = getSorted(execution, argv[1]!);
    return argv.slice(2).map((member) => score(scoreOf(execution, set, member)));
  }),
  read(
    'zrank',
    -3,
    READ_FAST,
    oneKey('RO access'),
    'Place of a member from the lowest.',
    rank(false),
  ),
  read(
    'zrevrank',
    -3,
    READ_FAST,
    oneKey('RO access'),
    'Place of a member from the highest.',
    rank(true),
  ),
  write(
    'zpopmin',
    -2,
    WRITE_FAST,
    oneKey('RW access delete'),
    'Takes the lowest members.',
    pop(false),
    SORTED_SET_EDIT,
  ),
  write(
    'zpopmax',
    -2,
    WRITE_FAST,
    oneKey('RW access delete'),
    'Takes the highest members.',
    pop(true),
    SORTED_SET_EDIT,
  ),
  read('zrandmember', -2, READ, oneKey('RO access'), 'Returns some members.', zrandmember),
  read(
    'zscan',
    -3,
    READ,
    oneKey('RO access'),
    'Iterates over a sorted set.',
    scanCommand(getSorted, shown),
  ),
];
