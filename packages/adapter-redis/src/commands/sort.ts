import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import { spendOnSorting } from '../state/collections.ts';
import type { CommandSpec, Execution } from '../state/command.ts';
import { keyspaceOf } from '../state/keyspaces.ts';
import type { Collection } from '../state/value.ts';
import { dropFormer, writing } from '../values/access.ts';
import { itemsOf, pushItems } from '../values/list-items.ts';
import { membersOf, memberValue } from '../values/members.ts';
import { CommandError, SYNTAX_ERROR, WRONG_TYPE } from '../wire/errors.ts';
import { parseFloatStrict } from '../wire/float.ts';
import { clampInteger, requireInteger } from '../wire/integer.ts';
import { flatItems, type Reply } from '../wire/reply.ts';
import { family, GROW, type Keys, keysAt, NOT_FOR_LOCKS, oneKey, READ } from './row.ts';

/** Steps per item and pattern, not counting their bytes. */
const LOOK_UP_STEPS = 16;

interface Options {
  by?: ByteString;
  /** The GET patterns. Without any, the items themselves are returned. */
  readonly shown: ByteString[];
  offset: number;
  /** Negative: all. */
  count: number;
  descending: boolean;
  alphabetic: boolean;
  target?: ByteString;
}

/** Options may come in any order and case. Of conflicting ones, the last takes precedence. */
function parseOptions(argv: readonly ByteString[]): Options {
  const options: Options = {
    shown: [],
    offset: 0,
    count: -1,
    descending: false,
    alphabetic: false,
  };
  for (let i = 2; i < argv.length; i++) {
    const word = argv[i]!.toUpperCase();
    const [, value, next] = argv.slice(i, i + 3);
    if (word === 'ASC' || word === 'DESC') options.descending = word === 'DESC';
    else if (word === 'ALPHA') options.alphabetic = true;
    else if (value === undefined) throw new CommandError(SYNTAX_ERROR);
    else {
      i++;
      if (word === 'BY') options.by = value;
      else if (word === 'GET') options.shown.push(value);
      else if (word === 'STORE' && argv[0]!.toLowerCase() === 'sort') options.target = value;
      else if (word === 'LIMIT' && next !== undefined) {
        i++;
        options.offset = Math.max(0, clampInteger(requireInteger(value)));
        options.count = clampInteger(requireInteger(next));
      } else throw new CommandError(SYNTAX_ERROR);
    }
  }
  return options;
}

/** A list's items, or the members of a set or sorted set in their order. */
function itemsAt(execution: Execution, key: ByteString): ByteString[] {
  const value = execution.get(key)?.value;
  if (value === undefined) return [];
  if (value.kind === 'list') return itemsOf(execution, value);
  if (value.kind !== 'set' && value.kind !== 'zset') throw new CommandError(WRONG_TYPE);
  return Array.from(membersOf(execution, value), ({ name }) => name);
}

/**
 * Resolves a pattern: `#` is the item itself, `weight:*` the string at that key, and
 * `object:*->field` a field of the hash at that key.
 */
function lookUp(
  execution: Execution,
  pattern: ByteString,
  item: ByteString,
): ByteString | undefined {
  execution.spend(LOOK_UP_STEPS + (pattern.length >> 3) + (item.length >> 5));
  if (pattern === '#') return item;
  const star = pattern.indexOf('*');
  if (star < 0) return undefined;
  const arrow = pattern.indexOf('->', star);
  const isField = arrow > 0 && arrow + 2 < pattern.length;
  const end = isField ? arrow : pattern.length;
  const key = pattern.slice(0, star) + item + pattern.slice(star + 1, end);
  return textAt(execution, key, isField ? pattern.slice(arrow + 2) : undefined);
}

function textAt(
  execution: Execution,
  key: ByteString,
  field: ByteString | undefined,
): ByteString | undefined {
  const value = execution.get(key)?.value;
  const isHash = value?.kind === 'hash';
  const text =
    field === undefined
      ? value?.kind === 'string' && value.text
      : isHash && (memberValue(execution, value as Collection, field) as ByteString | undefined);
  if (typeof text !== 'string') return undefined;
  execution.spendBytes(text.length);
  return text;
}

interface Weighted {
  readonly item: ByteString;
  /** An item without a weight sorts first. */
  readonly weight: ByteString | number | undefined;
}

function numberOf(text: ByteString | undefined): number {
  const weight = text === undefined || text === '' ? 0 : parseFloatStrict(text);
  if (weight === undefined) {
    throw new CommandError("ERR One or more scores can't be converted into double");
  }
  return weight;
}

function compare<T>(a: T, b: T): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

function inOrder(execution: Execution, items: readonly ByteString[], options: Options) {
  const { by, alphabetic, descending } = options;
  const weighted = items.map((item): Weighted => {
    const text = by === undefined ? item : lookUp(execution, by, item);
    return { item, weight: alphabetic ? text : numberOf(text) };
  });
  spendOnSorting(execution, items.length);
  weighted.sort((a, b) => {
    const isEqual = a.weight === b.weight;
    if (isEqual) return compare(a.item, b.item);
    if (a.weight === undefined || b.weight === undefined) return a.weight === undefined ? -1 : 1;
    return compare(a.weight, b.weight);
  });
  return (descending ? weighted.reverse() : weighted).map(({ item }) => item);
}

/** SORT key [BY pattern] [LIMIT offset count] [GET pattern …] [ASC | DESC] [ALPHA] [STORE key]. */
function sort(execution: Execution, argv: readonly ByteString[]): Reply {
  const options = parseOptions(argv);
  const { by, offset, count, target, shown } = options;
  // The keys that patterns read are not known in advance, so the user must be able to read all.
  const option = by?.includes('*') ? 'BY' : shown.length > 0 && 'GET';
  if (option && !execution.mayReadAll(argv)) {
    throw new CommandError(
      `ERR ${option} option of SORT denied due to insufficient ACL permissions.`,
    );
  }
  const items = itemsAt(execution, argv[1]!);
  // A BY pattern without `*` means: do not sort.
  const isSorted = by !== undefined && !by.includes('*');
  const isSet = execution.get(argv[1]!)?.value.kind === 'set';
  let ordered: ByteString[];
  if (!isSorted) ordered = inOrder(execution, items, options);
  else if (isSet && (target !== undefined || execution.nested)) ordered = items.sort(compare);
  else ordered = options.descending && !isSet ? items.reverse() : items;
  const chosen = ordered.slice(offset, count < 0 ? undefined : offset + count);
  const found = flatItems(chosen, (item): (ByteString | null)[] =>
    shown.length === 0 ? [item] : shown.map((pattern) => lookUp(execution, pattern, item) ?? null),
  );
  if (target === undefined) return found;
  return store(
    execution,
    target,
    found.map((text) => text ?? ''),
  );
}

function store(execution: Execution, target: ByteString, items: readonly ByteString[]): number {
  dropFormer(execution, target);
  const replaced = writing(execution).delete(keyspaceOf(execution.db), target) !== undefined;
  if (items.length > 0) {
    pushItems(execution, target, undefined, items, 'tail');
    execution.notify('l', 'sortstore', target);
  } else if (replaced) execution.notify('g', 'del', target);
  return items.length;
}

function keysOfSort(argv: readonly ByteString[]): readonly ByteString[] | undefined {
  try {
    const { target } = parseOptions(argv);
    return target === undefined ? [argv[1]!] : [argv[1]!, target];
  } catch (failure) {
    if (failure instanceof CommandError) return [argv[1]!];
    throw failure;
  }
}

const { read, write } = family(['set', 'sortedset', 'list', 'dangerous'], SINCE.redisCollections);
/** BY and GET read keys that no client can find. */
const SEARCH = [{ at: 1, more: 0, step: 1 }, 'unknown'] as const;
const SOURCE: Keys = { ...oneKey('RO access'), search: SEARCH };
const SOURCE_AND_TARGET: Keys = {
  ...keysAt([1, 1, 1], 'RO access', 'OW update'),
  keysOf: keysOfSort,
  search: [...SEARCH, 'unknown'],
};

export const sortCommands: readonly CommandSpec[] = [
  write(
    'sort',
    -2,
    [...GROW, 'movablekeys'],
    SOURCE_AND_TARGET,
    'Sorts a list or set.',
    sort,
    NOT_FOR_LOCKS,
  ),
  read('sort_ro', -2, [...READ, 'movablekeys'], SOURCE, 'SORT that only reads.', sort),
];
