import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import { spendOnRange } from '../state/collections.ts';
import type { CommandSpec, DataCommand, Execution } from '../state/command.ts';
import type { Sizes } from '../state/extent.ts';
import { type Element, elementBytes } from '../state/value.ts';
import { removeMembers, scoresOf, storeMembers } from '../values/members.ts';
import { nameRange, rankRange, type SortedRange, scoreRange } from '../values/sorted-range.ts';
import { CommandError, SYNTAX_ERROR } from '../wire/errors.ts';
import { clampInteger, requireInteger } from '../wire/integer.ts';
import { flatItems, type Reply } from '../wire/reply.ts';
import {
  family,
  GROW,
  keysAt,
  NOT_FOR_LOCKS,
  oneKey,
  READ,
  READ_FAST,
  TWO_KEYS,
  WRITE,
} from './row.ts';
import { getSorted, withScore } from './sorted-set.ts';

type By = 'rank' | 'score' | 'name';

/** The options that a command such as ZREVRANGE implies. ZRANGE takes them as arguments. */
interface Preset {
  readonly by?: By;
  readonly reverse?: boolean;
  readonly store?: boolean;
}

interface Query {
  readonly range: SortedRange;
  readonly reverse: boolean;
  readonly withScores: boolean;
  readonly offset: number;
  /** Negative: all. */
  readonly limit: number;
}

/** `min max [BYSCORE | BYLEX] [REV] [LIMIT offset count] [WITHSCORES]` from `at` on. */
function parseQuery(argv: readonly ByteString[], at: number, preset: Preset): Query {
  let { by, reverse } = preset;
  let withScores = false;
  let [offset, limit] = [0, -1];
  for (let i = at + 2; i < argv.length; i++) {
    const word = argv[i]!.toUpperCase();
    if (word === 'WITHSCORES' && preset.store !== true) withScores = true;
    else if (word === 'LIMIT' && i + 2 < argv.length) {
      offset = clampInteger(requireInteger(argv[++i]!));
      limit = clampInteger(requireInteger(argv[++i]!));
    } else if (word === 'REV' && preset.reverse === undefined) reverse = true;
    else if (word === 'BYSCORE' && preset.by === undefined) by = 'score';
    else if (word === 'BYLEX' && preset.by === undefined) by = 'name';
    else throw new CommandError(SYNTAX_ERROR);
  }
  if (limit !== -1 && (by ?? 'rank') === 'rank') {
    throw new CommandError(
      `${SYNTAX_ERROR}, LIMIT is only supported in combination with either BYSCORE or BYLEX`,
    );
  }
  if (withScores && by === 'name') {
    throw new CommandError(`${SYNTAX_ERROR}, WITHSCORES not supported in combination with BYLEX`);
  }
  const range = rangeOf(by ?? 'rank', argv[at]!, argv[at + 1]!, reverse === true);
  return { range, reverse: reverse === true, withScores, offset, limit };
}

/** In reverse order, the higher bound comes first. */
function rangeOf(by: By, first: ByteString, second: ByteString, reverse: boolean): SortedRange {
  if (by === 'rank') return rankRange(first, second, reverse);
  const [min, max] = reverse ? [second, first] : [first, second];
  return by === 'score' ? scoreRange(min, max) : nameRange(min, max);
}

function select(execution: Execution, key: ByteString, query: Query): Element[] {
  const set = getSorted(execution, key);
  if (set === undefined || query.offset < 0) return [];
  const order = scoresOf(execution, set);
  const { from, to } = query.range(order);
  const all = to - from - query.offset;
  const count = query.limit < 0 ? all : Math.min(all, query.limit);
  const found: Element[] = [];
  if (count <= 0) return found;
  spendOnRange(execution, set, count);
  const start = query.reverse ? to - 1 - query.offset : from + query.offset;
  for (const element of order.from(start, query.reverse ? -1 : 1)) {
    execution.spendBytes(elementBytes(element));
    found.push(element);
    if (found.length === count) break;
  }
  return found;
}

function range(preset: Preset): DataCommand {
  return (execution, argv) => {
    const query = parseQuery(argv, 2, preset);
    const found = select(execution, argv[1]!, query);
    if (query.withScores) return { kind: 'pairs', items: flatItems(found, withScore) };
    return found.map(({ name }) => name);
  };
}

function zrangestore(execution: Execution, argv: readonly ByteString[]): Reply {
  const query = parseQuery(argv, 3, { store: true });
  const found = select(execution, argv[2]!, query);
  return storeMembers(execution, argv[1]!, 'zset', found, 'zrangestore');
}

function count(by: By): DataCommand {
  return (execution, argv) => {
    const wanted = rangeOf(by, argv[2]!, argv[3]!, false);
    const set = getSorted(execution, argv[1]!);
    if (set === undefined) return 0;
    const { from, to } = wanted(scoresOf(execution, set));
    return to - from;
  };
}

function remove(by: By, event: ByteString): DataCommand {
  return (execution, argv) => {
    const wanted = rangeOf(by, argv[2]!, argv[3]!, false);
    const query = { range: wanted, reverse: false, withScores: false, offset: 0, limit: -1 };
    const names = select(execution, argv[1]!, query).map(({ name }) => name);
    if (names.length === 0) return 0;
    removeMembers(
      execution,
      argv[1]!,
      getSorted(execution, argv[1]!)!,
      names,
      'by range',
      'z',
      event,
    );
    return names.length;
  };
}

const ranges: readonly (readonly [name: string, preset: Preset, summary: string])[] = [
  ['zrange', {}, 'Members in a range.'],
  ['zrevrange', { by: 'rank', reverse: true }, 'Members in a range of places, highest first.'],
  ['zrangebyscore', { by: 'score', reverse: false }, 'Members in a range of scores.'],
  ['zrevrangebyscore', { by: 'score', reverse: true }, 'The same, highest first.'],
  ['zrangebylex', { by: 'name', reverse: false }, 'Members in a range of names.'],
  ['zrevrangebylex', { by: 'name', reverse: true }, 'The same, highest first.'],
];

const removals: readonly (readonly [name: string, by: By, summary: string])[] = [
  ['zremrangebyrank', 'rank', 'Removes members in a range of places.'],
  ['zremrangebyscore', 'score', 'Removes members in a range of scores.'],
  ['zremrangebylex', 'name', 'Removes members in a range of names.'],
];

/** How many members one of these commands selects. */
export function selectedCount(sizes: Sizes, argv: readonly ByteString[]): number {
  const name = argv[0]!.toLowerCase();
  const at = name === 'zrangestore' ? 2 : 1;
  const order = sizes.scoresOf(argv[at]!);
  if (order === undefined) return sizes.of(argv[at]!);
  const by = removals.find((row) => row[0] === name)?.[1];
  const preset = ranges.find((row) => row[0] === name)?.[1] ?? (by ? { by } : {});
  const { range, offset, limit } = parseQuery(argv, at + 1, preset);
  const { from, to } = range(order);
  return Math.max(0, Math.min(to - from - offset, limit < 0 ? to : limit));
}

const { read, write } = family(['sortedset'], SINCE.redisCollections);

export const sortedSetRangeCommands: readonly CommandSpec[] = [
  ...ranges.map(([name, preset, summary]) =>
    read(name, -4, READ, oneKey('RO access'), summary, range(preset)),
  ),
  write(
    'zrangestore',
    -5,
    GROW,
    keysAt(TWO_KEYS, 'OW update', 'RO access'),
    'ZRANGE, kept.',
    zrangestore,
    NOT_FOR_LOCKS,
  ),
  read('zcount', 4, READ_FAST, oneKey('RO access'), 'Counts a range of scores.', count('score')),
  read('zlexcount', 4, READ_FAST, oneKey('RO access'), 'Counts a range of names.', count('name')),
  ...removals.map(([name, by, summary]) =>
    write(name, 4, WRITE, oneKey('RW delete'), summary, remove(by, name), {
      ...NOT_FOR_LOCKS,
      // Locks in sorted sets drop expired holders by score.
      ...(by === 'score' && { bridged: { served: 'zset' } }),
      trims: true,
    }),
  ),
];
