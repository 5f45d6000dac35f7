import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import type { CommandSpec, Execution } from '../state/command.ts';
import type { Collection } from '../state/value.ts';
import { getCollection } from '../values/access.ts';
import type { End } from '../values/list-items.ts';
import { manyKeysAt, parseManyKeys } from '../values/many-keys.ts';
import { NULL_ARRAY, type Reply } from '../wire/reply.ts';
import { type BlockingPop, blockingSpec } from './blocking.ts';
import { endOf, lmoveEnds, moveItem, take } from './list.ts';
import { countedKeys, family, type Keys, keysAt, NOT_FOR_LOCKS, TWO_KEYS, WRITE } from './row.ts';

function popFrom(end: End): BlockingPop {
  return {
    kind: 'list',
    timeout: (argv) => argv.at(-1)!,
    keys: (argv) => argv.slice(1, -1),
    take: (execution, _, key, list) => [key, take(execution, key, list, 1, end)[0]!],
  };
}

function takeMany(at: number) {
  return (
    execution: Execution,
    argv: readonly ByteString[],
    key: ByteString,
    list: Collection,
  ): Reply => {
    const { where, count } = parseManyKeys(argv, at);
    return [key, take(execution, key, list, count, endOf(where))];
  };
}

function lmpop(execution: Execution, argv: readonly ByteString[]): Reply {
  const { keys, where } = parseManyKeys(argv, 1);
  endOf(where);
  for (const key of keys) {
    const list = getCollection(execution, key, 'list');
    if (list !== undefined) return takeMany(1)(execution, argv, key, list);
  }
  return NULL_ARRAY;
}

/** By command name, so that a waiter can find its command. */
export const blockingListPops: ReadonlyMap<string, BlockingPop> = new Map([
  ['blpop', popFrom('head')],
  ['brpop', popFrom('tail')],
  [
    'blmove',
    {
      kind: 'list',
      timeout: (argv) => argv[5]!,
      keys: (argv) => {
        lmoveEnds(argv);
        return [argv[1]!];
      },
      take: (execution, argv, key, list) =>
        moveItem(execution, [key, argv[2]!], list, lmoveEnds(argv)),
      none: null,
    },
  ],
  [
    'brpoplpush',
    {
      kind: 'list',
      timeout: (argv) => argv[3]!,
      keys: (argv) => [argv[1]!],
      take: (execution, argv, key, list) =>
        moveItem(execution, [key, argv[2]!], list, ['tail', 'head']),
      none: null,
    },
  ],
  [
    'blmpop',
    {
      kind: 'list',
      timeout: (argv) => argv[1]!,
      keys: (argv) => {
        const { keys, where } = parseManyKeys(argv, 2);
        endOf(where);
        return keys;
      },
      take: takeMany(2),
    },
  ],
]);

/** Gives back the items of a reply `[key, item or items]` to the end that they came from. */
function pushBack(endOfWords: (argv: readonly ByteString[]) => End): Pick<CommandSpec, 'giveBack'> {
  return {
    giveBack: (argv, result) => {
      if (!Array.isArray(result)) return undefined;
      const [key, taken] = result as [ByteString, ByteString | ByteString[]];
      const items = typeof taken === 'string' ? [taken] : [...taken].reverse();
      return [endOfWords(argv) === 'head' ? 'LPUSH' : 'RPUSH', key, ...items];
    },
  };
}

const MOVE_BACK =
  "if redis.call('LREM', KEYS[2], ARGV[2], ARGV[3]) == 1 then " +
  'redis.call(ARGV[1], KEYS[1], ARGV[3]) end';

/** Moves an item back to its source, unless it has left the target since. */
function moveBack(
  endsOf: (argv: readonly ByteString[]) => readonly [End, End],
): Pick<CommandSpec, 'giveBack'> {
  return {
    giveBack: (argv, item) => {
      if (typeof item !== 'string') return undefined;
      const [from, to] = endsOf(argv);
      const how = [from === 'head' ? 'LPUSH' : 'RPUSH', to === 'head' ? '1' : '-1'];
      return ['EVAL', MOVE_BACK, '2', argv[1]!, argv[2]!, ...how, item];
    },
  };
}

function blocking(name: string, arity: number, keys: Keys, summary: string): CommandSpec {
  return blockingSpec(
    name,
    arity,
    'list',
    keys,
    summary,
    blockingListPops.get(name)!,
    NOT_FOR_LOCKS,
  );
}

const { write } = family(['list'], SINCE.redisCollections);
const MOVED = keysAt(TWO_KEYS, 'RW access delete', 'RW insert');
const POPPED = keysAt([1, -2, 1], 'RW access delete');
const counted = (at: number): Keys => countedKeys(at, manyKeysAt(at), 'RW access delete');

export const blockingListCommands: readonly CommandSpec[] = [
  write('lmpop', -4, WRITE, counted(1), 'Takes from the first list.', lmpop, NOT_FOR_LOCKS),
  {
    ...blocking('blpop', -3, POPPED, 'Takes the first item of a list, waiting for one.'),
    ...pushBack(() => 'head'),
  },
  {
    ...blocking('brpop', -3, POPPED, 'Takes the last item of a list, waiting for one.'),
    ...pushBack(() => 'tail'),
  },
  {
    ...blocking('blmove', 6, MOVED, 'Moves an item to another list, waiting for one.'),
    ...moveBack(lmoveEnds),
  },
  {
    ...blocking('brpoplpush', 4, MOVED, 'Moves the last item to the front, waiting for one.'),
    ...moveBack(() => ['tail', 'head']),
  },
  {
    ...blocking('blmpop', -5, counted(2), 'Takes from the first list, waiting for an item.'),
    ...pushBack((argv) => endOf(parseManyKeys(argv, 2).where)),
  },
];
