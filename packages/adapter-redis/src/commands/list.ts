import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import type { CommandSpec, Execution } from '../state/command.ts';
import { type Collection, sizeOf } from '../state/value.ts';
import { getCollection } from '../values/access.ts';
import { countOf, notNegative } from '../values/collection-command.ts';
import {
  type End,
  insertItem,
  itemAt,
  itemsOf,
  popItems,
  pushItems,
  removeItems,
  replaceItem,
  trimList,
} from '../values/list-items.ts';
import { gapsIn, removeInScript } from '../values/list-removals.ts';
import { ListSearch } from '../values/list-search.ts';
import {
  CommandError,
  NO_SUCH_KEY,
  NOT_AN_INTEGER,
  NOT_POSITIVE,
  SYNTAX_ERROR,
  wrongArity,
} from '../wire/errors.ts';
import { clampInteger, requireInteger } from '../wire/integer.ts';
import { NULL_ARRAY, OK, type Reply } from '../wire/reply.ts';
import {
  type Effects,
  family,
  GROW,
  GROW_FAST,
  keysAt,
  NOT_FOR_LOCKS,
  oneKey,
  READ,
  READ_FAST,
  TWO_KEYS,
  WRITE,
  WRITE_FAST,
} from './row.ts';

const getList = (execution: Execution, key: ByteString) => getCollection(execution, key, 'list');

const pushEvent = (end: End) => (end === 'head' ? 'lpush' : 'rpush');
const popEvent = (end: End) => (end === 'head' ? 'lpop' : 'rpop');

function push(end: End, mustExist: boolean) {
  return (execution: Execution, argv: readonly ByteString[]): Reply => {
    const key = argv[1]!;
    const list = getList(execution, key);
    if (list === undefined && mustExist) return 0;
    const length = pushItems(execution, key, list, argv.slice(2), end);
    execution.notify('l', pushEvent(end), key);
    return length;
  };
}

/** Pops items and emits the notifications. */
export function take(
  execution: Execution,
  key: ByteString,
  list: Collection,
  count: number,
  end: End,
): ByteString[] {
  const items = popItems(execution, key, list, count, end);
  if (items.length > 0) execution.notify('l', popEvent(end), key);
  if (items.length === sizeOf(list)) execution.notify('g', 'del', key);
  return items;
}

function pop(end: End) {
  return (execution: Execution, argv: readonly ByteString[]): Reply => {
    const [, key, text] = argv;
    if (argv.length > 3) return wrongArity(popEvent(end));
    const count = text === undefined ? undefined : notNegative(text, NOT_POSITIVE);
    const list = getList(execution, key!);
    if (list === undefined) return count === undefined ? null : NULL_ARRAY;
    if (count === 0) return [];
    const items = take(execution, key!, list, count ?? 1, end);
    return count === undefined ? items[0]! : items;
  };
}

/** A negative index counts from the end. */
function positionOf(index: number, size: number): number {
  return index < 0 ? size + index : index;
}

function lindex(execution: Execution, argv: readonly ByteString[]): Reply {
  const list = getList(execution, argv[1]!);
  if (list === undefined) return null;
  const index = positionOf(clampInteger(requireInteger(argv[2]!)), sizeOf(list));
  return index < 0 || index >= sizeOf(list) ? null : itemAt(execution, list, index);
}

function rangeOf(argv: readonly ByteString[]): (size: number) => readonly [number, number] {
  const [start, end] = [argv[2]!, argv[3]!].map((text) => clampInteger(requireInteger(text)));
  return (size) => [
    Math.max(0, positionOf(start!, size)),
    Math.min(size, positionOf(end!, size) + 1),
  ];
}

function lrange(execution: Execution, argv: readonly ByteString[]): Reply {
  const range = rangeOf(argv);
  const list = getList(execution, argv[1]!);
  return itemsOf(execution, list, ...range(sizeOf(list)));
}

function ltrim(execution: Execution, argv: readonly ByteString[]): Reply {
  const range = rangeOf(argv);
  const list = getList(execution, argv[1]!);
  if (list === undefined) return OK;
  const [from, to] = range(sizeOf(list));
  trimList(execution, argv[1]!, list, from, to);
  execution.notify('l', 'ltrim', argv[1]!);
  if (to <= from) execution.notify('g', 'del', argv[1]!);
  return OK;
}

function lset(execution: Execution, argv: readonly ByteString[]): Reply {
  const list = getList(execution, argv[1]!);
  if (list === undefined) throw new CommandError(NO_SUCH_KEY);
  const index = positionOf(clampInteger(requireInteger(argv[2]!)), sizeOf(list));
  if (index < 0 || index >= sizeOf(list)) throw new CommandError('ERR index out of range');
  replaceItem(execution, argv[1]!, list, index, argv[3]!);
  execution.notify('l', 'lset', argv[1]!);
  return OK;
}

function linsert(execution: Execution, argv: readonly ByteString[]): Reply {
  const [, key, word, pivot, text] = argv as readonly ByteString[] as [string, ...string[]];
  const where = word!.toUpperCase();
  if (where !== 'BEFORE' && where !== 'AFTER') throw new CommandError(SYNTAX_ERROR);
  const list = getList(execution, key!);
  if (list === undefined) return 0;
  const [at] = indexesOf(execution, list, pivot!, { limit: 1 });
  if (at === undefined) return -1;
  insertItem(execution, key!, list, where === 'BEFORE' ? at : at + 1, text!);
  execution.notify('l', 'linsert', key!);
  return sizeOf(list) + 1;
}

interface Search {
  /** The most matches to return. 0 means all. */
  readonly limit: number;
  readonly fromTail?: boolean;
  /** Number of matches to skip first. */
  readonly skip?: number;
  /** The most items to examine. 0 means all. */
  readonly lookedAtMax?: number;
}

/** The indexes of an item, in search order. */
function indexesOf(
  execution: Execution,
  list: Collection,
  text: ByteString,
  { limit, fromTail = false, skip = 0, lookedAtMax = 0 }: Search,
): number[] {
  const size = sizeOf(list);
  const found: number[] = [];
  const end = lookedAtMax === 0 ? size : Math.min(size, lookedAtMax);
  const search = new ListSearch(execution, list);
  let passed = 0;
  for (let i = 0; i < end && (limit === 0 || found.length < limit); i++) {
    const at = fromTail ? size - 1 - i : i;
    if (search.itemAt(at) === text && ++passed > skip) found.push(at);
  }
  return found;
}

function lrem(execution: Execution, argv: readonly ByteString[]): Reply {
  const count = clampInteger(requireInteger(argv[2]!));
  const list = getList(execution, argv[1]!);
  if (list === undefined) return 0;
  const mayDefer = execution.inScript && execution.reader.featureLevel >= SINCE.scriptCredit;
  if (!mayDefer || list.elements !== undefined) return removeNow(execution, argv, list, count);
  const removed = removeInScript(execution, argv[1]!, list, argv[3]!, count);
  if (removed) execution.notify('l', 'lrem', argv[1]!);
  return removed ?? removeNow(execution, argv, getList(execution, argv[1]!)!, count);
}

function removeNow(
  execution: Execution,
  argv: readonly ByteString[],
  list: Collection,
  count: number,
): Reply {
  const search = { limit: Math.abs(count), fromTail: count < 0 };
  const indexes = indexesOf(execution, list, argv[3]!, search);
  if (indexes.length === 0) return 0;
  removeItems(execution, argv[1]!, list, count < 0 ? indexes.reverse() : indexes);
  execution.notify('l', 'lrem', argv[1]!);
  if (indexes.length === sizeOf(list)) execution.notify('g', 'del', argv[1]!);
  return indexes.length;
}

const ZERO_RANK =
  "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... " +
  'or use negative to start from the end of the list';

function lpos(execution: Execution, argv: readonly ByteString[]): Reply {
  let [rank, count, lookedAtMax]: [number, number | undefined, number] = [1, undefined, 0];
  for (let i = 3; i < argv.length; i += 2) {
    const word = argv[i]!.toUpperCase();
    if (argv[i + 1] === undefined) throw new CommandError(SYNTAX_ERROR);
    if (word === 'RANK') rank = countOf(argv[i + 1]!, NOT_AN_INTEGER);
    else if (word === 'COUNT') count = notNegative(argv[i + 1]!, "ERR COUNT can't be negative");
    else if (word === 'MAXLEN') {
      lookedAtMax = notNegative(argv[i + 1]!, "ERR MAXLEN can't be negative");
    } else throw new CommandError(SYNTAX_ERROR);
    if (rank === 0) throw new CommandError(ZERO_RANK);
  }
  const list = getList(execution, argv[1]!);
  if (list === undefined) return count === undefined ? null : [];
  const search = { fromTail: rank < 0, skip: Math.abs(rank) - 1, lookedAtMax };
  const found = indexesOf(execution, list, argv[2]!, { ...search, limit: count ?? 1 });
  return count === undefined ? (found[0] ?? null) : found;
}

/** LEFT or RIGHT; throws a syntax error. */
export function endOf(word: ByteString): End {
  const side = word.toUpperCase();
  if (side !== 'LEFT' && side !== 'RIGHT') throw new CommandError(SYNTAX_ERROR);
  return side === 'LEFT' ? 'head' : 'tail';
}

/** LMOVE. The target may be the source list. Throws WRONGTYPE. */
export function moveItem(
  execution: Execution,
  [from, to]: readonly [ByteString, ByteString],
  source: Collection,
  [taken, given]: readonly [End, End],
): ByteString {
  getList(execution, to);
  const item = itemAt(execution, source, taken === 'head' ? 0 : sizeOf(source) - 1);
  // Rotating a one-item list must keep the key and its expiry.
  if (from === to && sizeOf(source) === 1) replaceItem(execution, to, source, 0, item);
  else {
    popItems(execution, from, source, 1, taken);
    pushItems(execution, to, getList(execution, to), [item], given);
  }
  execution.notify('l', pushEvent(given), to);
  execution.notify('l', popEvent(taken), from);
  if (sizeOf(source) === 1 && from !== to) execution.notify('g', 'del', from);
  return item;
}

function lmove(execution: Execution, argv: readonly ByteString[]): Reply {
  const ends = argv.length === 3 ? (['tail', 'head'] as const) : lmoveEnds(argv);
  const source = getList(execution, argv[1]!);
  return source === undefined ? null : moveItem(execution, [argv[1]!, argv[2]!], source, ends);
}

export function lmoveEnds(argv: readonly ByteString[]): readonly [End, End] {
  return [endOf(argv[3]!), endOf(argv[4]!)];
}

const { read, write } = family(['list'], SINCE.redisCollections);
const ADDS: Effects = NOT_FOR_LOCKS;

export const listCommands: readonly CommandSpec[] = [
  write(
    'lpush',
    -3,
    GROW_FAST,
    oneKey('RW insert'),
    'Adds items in front.',
    push('head', false),
    ADDS,
  ),
  write(
    'rpush',
    -3,
    GROW_FAST,
    oneKey('RW insert'),
    'Adds items at the end.',
    push('tail', false),
    ADDS,
  ),
  write(
    'lpushx',
    -3,
    GROW_FAST,
    oneKey('RW insert'),
    'LPUSH to a list there is.',
    push('head', true),
    NOT_FOR_LOCKS,
  ),
  write(
    'rpushx',
    -3,
    GROW_FAST,
    oneKey('RW insert'),
    'RPUSH to a list there is.',
    push('tail', true),
    NOT_FOR_LOCKS,
  ),
  write(
    'lpop',
    -2,
    WRITE_FAST,
    oneKey('RW access delete'),
    'Takes the first items.',
    pop('head'),
    NOT_FOR_LOCKS,
  ),
  write(
    'rpop',
    -2,
    WRITE_FAST,
    oneKey('RW access delete'),
    'Takes the last items.',
    pop('tail'),
    NOT_FOR_LOCKS,
  ),
  read('llen', 2, READ_FAST, oneKey('RO'), 'Length of a list.', (execution, argv) => {
    return sizeOf(getList(execution, argv[1]!)) - gapsIn(execution, argv[1]!);
  }),
  read('lindex', 3, READ, oneKey('RO access'), 'Returns an item by its index.', lindex),
  read('lrange', 4, READ, oneKey('RO access'), 'Returns items by their indexes.', lrange),
  write('ltrim', 4, WRITE, oneKey('RW delete'), 'Removes all items outside of a range.', ltrim, {
    ...NOT_FOR_LOCKS,
    trims: true,
  }),
  write('lset', 4, GROW, oneKey('RW update'), 'Replaces an item.', lset, NOT_FOR_LOCKS),
  write(
    'linsert',
    5,
    GROW,
    oneKey('RW insert'),
    'Puts an item beside another.',
    linsert,
    NOT_FOR_LOCKS,
  ),
  write('lrem', 4, WRITE, oneKey('RW delete'), 'Removes items by their text.', lrem, {
    ...NOT_FOR_LOCKS,
    trims: true,
  }),
  read('lpos', -3, READ, oneKey('RO access'), 'Finds items by their text.', lpos),
  write(
    'lmove',
    5,
    GROW,
    keysAt(TWO_KEYS, 'RW access delete', 'RW insert'),
    'Moves an item to another list.',
    lmove,
    NOT_FOR_LOCKS,
  ),
  write(
    'rpoplpush',
    3,
    GROW,
    keysAt(TWO_KEYS, 'RW access delete', 'RW insert'),
    'Moves the last item to the front.',
    lmove,
    NOT_FOR_LOCKS,
  ),
];
