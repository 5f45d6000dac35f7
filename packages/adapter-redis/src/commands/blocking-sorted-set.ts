import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import type { CommandSpec, Execution } from '../state/command.ts';
import type { Collection } from '../state/value.ts';
import { manyKeysAt, parseManyKeys } from '../values/many-keys.ts';
import { CommandError, SYNTAX_ERROR } from '../wire/errors.ts';
import { NULL_ARRAY, type Reply } from '../wire/reply.ts';
import { type BlockingPop, blockingSpec } from './blocking.ts';
import { countedKeys, family, type Keys, keysAt, WRITE } from './row.ts';
import { getSorted, SORTED_SET_EDIT, takeScored, withScore } from './sorted-set.ts';

/** MIN or MAX; throws a syntax error. */
function isHighest(word: ByteString): boolean {
  const side = word.toUpperCase();
  if (side !== 'MIN' && side !== 'MAX') throw new CommandError(SYNTAX_ERROR);
  return side === 'MAX';
}

function popFrom(highest: boolean): BlockingPop {
  return {
    kind: 'zset',
    timeout: (argv) => argv.at(-1)!,
    keys: (argv) => argv.slice(1, -1),
    take: (execution, _, key, set) => [
      key,
      ...takeScored(execution, key, set, 1, highest).flatMap(withScore),
    ],
  };
}

function takeMany(at: number) {
  return (
    execution: Execution,
    argv: readonly ByteString[],
    key: ByteString,
    set: Collection,
  ): Reply => {
    const { where, count } = parseManyKeys(argv, at);
    return [key, takeScored(execution, key, set, count, isHighest(where)).map(withScore)];
  };
}

function zmpop(execution: Execution, argv: readonly ByteString[]): Reply {
  const { keys, where } = parseManyKeys(argv, 1);
  isHighest(where);
  for (const key of keys) {
    const set = getSorted(execution, key);
    if (set !== undefined) return takeMany(1)(execution, argv, key, set);
  }
  return NULL_ARRAY;
}

/** By command name, so that a waiter can find its command. */
export const blockingSortedSetPops: ReadonlyMap<string, BlockingPop> = new Map([
  ['bzpopmin', popFrom(false)],
  ['bzpopmax', popFrom(true)],
  [
    'bzmpop',
    {
      kind: 'zset',
      timeout: (argv) => argv[1]!,
      keys: (argv) => {
        const { keys, where } = parseManyKeys(argv, 2);
        isHighest(where);
        return keys;
      },
      take: takeMany(2),
    },
  ],
]);

/** Puts back the members of a reply `[key, member, score]` or `[key, [[member, score] …]]`. */
function giveBack(_: readonly ByteString[], result: unknown): ByteString[] | undefined {
  if (!Array.isArray(result)) return undefined;
  const [key, ...taken] = result as [ByteString, ...Reply[]];
  const pairs = (taken.length === 1 ? taken[0] : [taken]) as [ByteString, { value: number }][];
  return ['ZADD', key, 'NX', ...pairs.flatMap(([member, { value }]) => [String(value), member])];
}

function blocking(name: string, arity: number, keys: Keys, summary: string): CommandSpec {
  const pop = blockingSortedSetPops.get(name)!;
  return {
    ...blockingSpec(name, arity, 'sortedset', keys, summary, pop, SORTED_SET_EDIT),
    giveBack,
  };
}

const { write } = family(['sortedset'], SINCE.redisCollections);
const POPPED = keysAt([1, -2, 1], 'RW access delete');
const counted = (at: number): Keys => countedKeys(at, manyKeysAt(at), 'RW access delete');

export const blockingSortedSetCommands: readonly CommandSpec[] = [
  write('zmpop', -4, WRITE, counted(1), 'Takes from the first set.', zmpop, SORTED_SET_EDIT),
  {
    ...blocking('bzpopmin', -3, POPPED, 'Takes the lowest member, waiting for one.'),
    categories: ['sortedset', 'fast'],
  },
  {
    ...blocking('bzpopmax', -3, POPPED, 'Takes the highest member, waiting for one.'),
    categories: ['sortedset', 'fast'],
  },
  blocking('bzmpop', -5, counted(2), 'Takes from the first set, waiting for a member.'),
];
