import { type ByteString, NameMap, SINCE } from '@lockstep/model';
import { spendOnSorting } from '../state/collections.ts';
import type { CommandSpec, DataCommand, Execution } from '../state/command.ts';
import { comesBefore } from '../state/score-order.ts';
import { type Collection, type Element, type ElementValue, sizeOf } from '../state/value.ts';
import { notNegative } from '../values/collection-command.ts';
import { manyKeysAt } from '../values/many-keys.ts';
import { membersOf, memberValue, storeMembers } from '../values/members.ts';
import { CommandError, SYNTAX_ERROR, WRONG_TYPE } from '../wire/errors.ts';
import { parseFloatStrict } from '../wire/float.ts';
import { clampInteger, requireInteger } from '../wire/integer.ts';
import { flatItems, type Reply } from '../wire/reply.ts';
import { countedKeys, family, GROW, type Keys, keysAt, NOT_FOR_LOCKS, READ } from './row.ts';
import { withScore } from './sorted-set.ts';

/** Steps per member that is merged into the result. */
const MERGE_STEPS = 10;

type Operation = 'union' | 'inter' | 'diff';
type Aggregate = (a: number, b: number) => number;

/** As in Redis, infinities of opposite signs add up to 0. */
const sum: Aggregate = (a, b) => (Number.isNaN(a + b) ? 0 : a + b);
const AGGREGATES = new Map<string, Aggregate>([
  ['SUM', sum],
  ['MIN', Math.min],
  ['MAX', Math.max],
]);

interface Combination {
  readonly sets: readonly (Collection | undefined)[];
  readonly weights: readonly number[];
  readonly aggregate: Aggregate;
  readonly withScores: boolean;
}

/** The sets of `numkeys key …` from `at` on. */
function parseSets(
  execution: Execution,
  argv: readonly ByteString[],
  at: number,
): readonly (Collection | undefined)[] {
  const count = clampInteger(requireInteger(argv[at]!));
  if (count < 1) {
    const name = argv[0]!.toLowerCase();
    throw new CommandError(`ERR at least 1 input key is needed for '${name}' command`);
  }
  if (at + count >= argv.length) throw new CommandError(SYNTAX_ERROR);
  return argv.slice(at + 1, at + 1 + count).map((key) => setAt(execution, key));
}

/** `numkeys key … [WEIGHTS w …] [AGGREGATE SUM|MIN|MAX] [WITHSCORES]` from `at` on. */
function parse(
  execution: Execution,
  argv: readonly ByteString[],
  at: number,
  operation: Operation,
): Combination {
  const sets = parseSets(execution, argv, at);
  const count = sets.length;
  let weights = sets.map(() => 1);
  let aggregate = sum;
  let withScores = false;
  for (let i = at + 1 + count; i < argv.length; i++) {
    const word = argv[i]!.toUpperCase();
    if (word === 'WEIGHTS' && operation !== 'diff' && i + count < argv.length) {
      weights = argv.slice(i + 1, i + 1 + count).map(weightOf);
      i += count;
    } else if (word === 'AGGREGATE' && operation !== 'diff' && i + 1 < argv.length) {
      const chosen = AGGREGATES.get(argv[++i]!.toUpperCase());
      if (chosen === undefined) throw new CommandError(SYNTAX_ERROR);
      aggregate = chosen;
    } else if (word === 'WITHSCORES' && at === 1) withScores = true;
    else throw new CommandError(SYNTAX_ERROR);
  }
  return { sets, weights, aggregate, withScores };
}

function weightOf(text: ByteString): number {
  const weight = parseFloatStrict(text);
  if (weight === undefined) throw new CommandError('ERR weight value is not a float');
  return weight;
}

/** A plain set is accepted too, with a score of 1 for each member. */
function setAt(execution: Execution, key: ByteString): Collection | undefined {
  const value = execution.get(key)?.value;
  if (value === undefined) return undefined;
  if (value.kind !== 'zset' && value.kind !== 'set') throw new CommandError(WRONG_TYPE);
  return value;
}

function weighted(value: ElementValue, weight: number): number {
  const score = (value === null ? 1 : (value as number)) * weight;
  return Number.isNaN(score) ? 0 : score;
}

function combine(execution: Execution, operation: Operation, combination: Combination): Element[] {
  const { sets, weights, aggregate } = combination;
  const scores = new NameMap<number>();
  for (const [i, set] of (operation === 'union' ? sets : sets.slice(0, 1)).entries()) {
    for (const { name, value } of membersOf(execution, set)) {
      const score = weighted(value, weights[i]!);
      execution.spend(MERGE_STEPS + (name.length >> 4));
      const present = scores.get(name);
      scores.set(name, present === undefined ? score : aggregate(present, score));
    }
  }
  for (const [i, set] of operation === 'union' ? [] : sets.slice(1).entries()) {
    for (const name of scores.keys()) {
      execution.spend(MERGE_STEPS);
      const value = memberValue(execution, set, name);
      if ((value === undefined) === (operation === 'inter')) scores.delete(name);
      else if (value !== undefined) {
        scores.set(name, aggregate(scores.get(name)!, weighted(value, weights[i + 1]!)));
      }
    }
  }
  const elements = scores.map((name, value) => ({ name, value }));
  spendOnSorting(execution, elements.length);
  return elements.sort((a, b) => (comesBefore(a, b) ? -1 : 1));
}

function shown(operation: Operation): DataCommand {
  return (execution, argv) => {
    const combination = parse(execution, argv, 1, operation);
    const found = combine(execution, operation, combination);
    if (combination.withScores) return { kind: 'pairs', items: flatItems(found, withScore) };
    return found.map(({ name }) => name);
  };
}

function stored(operation: Operation): DataCommand {
  return (execution, argv) => {
    const found = combine(execution, operation, parse(execution, argv, 2, operation));
    return storeMembers(execution, argv[1]!, 'zset', found, `z${operation}store`);
  };
}

/** ZINTERCARD numkeys key … [LIMIT n]. */
function intercard(execution: Execution, argv: readonly ByteString[]): Reply {
  const sets = parseSets(execution, argv, 1);
  let limit = 0;
  for (let i = 2 + sets.length; i < argv.length; i += 2) {
    const amount = argv[i + 1];
    if (argv[i]!.toUpperCase() !== 'LIMIT' || amount === undefined) {
      throw new CommandError(SYNTAX_ERROR);
    }
    limit = notNegative(amount, "ERR LIMIT can't be negative");
  }
  const [least, ...others] = [...sets].sort((a, b) => sizeOf(a) - sizeOf(b));
  let count = 0;
  for (const { name } of membersOf(execution, least, limit > 0)) {
    if (!others.every((set) => memberValue(execution, set, name) !== undefined)) continue;
    if (++count === limit) break;
  }
  return count;
}

const operations: readonly (readonly [operation: Operation, summary: string])[] = [
  ['union', 'Members that any sorted set has.'],
  ['inter', 'Members that all sorted sets have.'],
  ['diff', 'Members that only the first has.'],
];

const { read, write } = family(['sortedset'], SINCE.redisCollections);
const SOURCES = countedKeys(1, manyKeysAt(1), 'RO access');
const TARGET_AND_SOURCES: Keys = {
  ...keysAt([1, 1, 1], 'OW update', 'RO access'),
  keysOf(argv) {
    const keys = manyKeysAt(2)(argv);
    return keys === undefined ? undefined : [argv[1]!, ...keys];
  },
  search: [
    { at: 1, more: 0, step: 1 },
    { countAt: 2, step: 1 },
  ],
};

export const sortedSetCombinationCommands: readonly CommandSpec[] = [
  read('zintercard', -3, READ, SOURCES, 'Counts what all have.', intercard),
  ...operations.flatMap(([operation, summary]) => {
    const [name, kept] = [`z${operation}`, `${summary.slice(0, -1)}, kept.`];
    return [
      read(name, -3, READ, SOURCES, summary, shown(operation)),
      write(`${name}store`, -4, GROW, TARGET_AND_SOURCES, kept, stored(operation), NOT_FOR_LOCKS),
    ];
  }),
];
