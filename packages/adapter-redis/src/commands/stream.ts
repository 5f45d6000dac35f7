import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import { spendOnElements } from '../state/collections.ts';
import type { CommandSpec, Execution } from '../state/command.ts';
import {
  HIGHEST_ID,
  idAt,
  idText,
  idWithin,
  intervalEnd,
  intervalStart,
  LOWEST_ID,
  parseId,
  type StreamId,
} from '../state/stream-id.ts';
import type { Collection } from '../state/value.ts';
import { putCollection, writing } from '../values/access.ts';
import { COUNT_EXHAUSTED, countRefusal } from '../values/stream-count.ts';
import {
  addEntry,
  getStream,
  lengthOf,
  marksOf,
  NEW_STREAM,
  NODE_ENTRIES,
  newestId,
  removeEntry,
  removeOldest,
  showEntries,
  type Trim,
  trimmedCount,
} from '../values/stream-entries.ts';
import { CommandError, NO_SUCH_KEY, SYNTAX_ERROR, wrongArity } from '../wire/errors.ts';
import { clampInteger, requireInteger } from '../wire/integer.ts';
import { NULL_ARRAY, OK, type Reply } from '../wire/reply.ts';
import {
  container,
  family,
  GROW_FAST,
  keysAt,
  NOT_FOR_LOCKS,
  oneKey,
  READ,
  READ_FAST,
  SUBCOMMAND_KEY,
  WRITE,
  WRITE_FAST,
} from './row.ts';

interface Options {
  readonly trim: Trim | undefined;
  readonly mustExist: boolean;
  /** Index of the first argument that is not an option. */
  readonly at: number;
}

/** The most entries that `~` removes without LIMIT, as in Redis. */
const DEFAULT_LIMIT = 10_000;

/** Parses the trimming options of XADD and XTRIM, and XADD's NOMKSTREAM. */
function parseOptions(argv: readonly ByteString[], isAdding: boolean): Options {
  let to: Trim['to'] | undefined;
  let limit: number | undefined;
  let isApproximate = false;
  let mustExist = false;
  let at = 2;
  for (; at < argv.length; at++) {
    const word = argv[at]!.toUpperCase();
    const hasMore = at + 1 < argv.length;
    if ((word === 'MAXLEN' || word === 'MINID') && hasMore) {
      if (to !== undefined) throw new CommandError(BOTH_TRIMS);
      const sign = at + 2 < argv.length ? argv[at + 1] : undefined;
      isApproximate = sign === '~';
      if (sign === '~' || sign === '=') at++;
      const text = argv[++at]!;
      to = word === 'MINID' ? parseId(text) : notNegative(text, word);
    } else if (word === 'LIMIT' && hasMore) limit = notNegative(argv[++at]!, word);
    else if (word === 'NOMKSTREAM' && isAdding) mustExist = true;
    else if (isAdding) break;
    else throw new CommandError(SYNTAX_ERROR);
  }
  if (to === undefined && (limit ?? 0) > 0) {
    throw new CommandError(`${TRIM_SYNTAX} LIMIT cannot be used without ${NO_STRATEGY}`);
  }
  return { trim: trimOf(to, isApproximate, limit, isAdding), mustExist, at };
}

const TRIM_SYNTAX = 'ERR syntax error,';
const NO_STRATEGY = 'specifying a trimming strategy';
const BOTH_TRIMS = `${TRIM_SYNTAX} MAXLEN and MINID options at the same time are not compatible`;

function notNegative(text: ByteString, option: string): number {
  const count = clampInteger(requireInteger(text));
  if (count < 0) throw new CommandError(`ERR The ${option} argument must be >= 0.`);
  return count;
}

function trimOf(
  to: Trim['to'] | undefined,
  isApproximate: boolean,
  limit: number | undefined,
  isAdding: boolean,
): Trim | undefined {
  if (to === undefined && !isAdding) {
    throw new CommandError(`${TRIM_SYNTAX} XTRIM must be called with a trimming strategy`);
  }
  if (limit !== undefined && !isApproximate) {
    throw new CommandError(`${TRIM_SYNTAX} LIMIT cannot be used without the special ~ option`);
  }
  return to === undefined ? undefined : { to, isApproximate, limit: limit ?? DEFAULT_LIMIT };
}

/** Maps the stream's last ID to the new entry's ID, or to undefined if none is left. */
type NextId = (last: StreamId) => StreamId | undefined;

/** `*`, `MS-*`, `MS-SEQUENCE` or `MS`. */
function parseNewId(text: ByteString, wallMs: number): NextId {
  if (text === '*') return (last) => idAt(wallMs, last);
  if (text.endsWith('-*')) {
    const first = parseId(`${text.slice(0, -1)}0`);
    return (last) => idWithin(first, last);
  }
  const id = parseId(text);
  return () => id;
}

const TOO_LOW = 'ERR The ID specified in XADD is equal or smaller than the target stream top item';
const EXHAUSTED = 'ERR The stream has exhausted the last possible ID, unable to add more items';

const limitsCount = ({ reader }: Execution): boolean =>
  reader.featureLevel >= SINCE.redisStreamCount;

function xadd(execution: Execution, argv: readonly ByteString[]): Reply {
  const key = argv[1]!;
  const { trim, mustExist, at } = parseOptions(argv, true);
  const nextId = at < argv.length ? parseNewId(argv[at]!, execution.wall) : undefined;
  const fields = argv.slice(at + 1);
  if (nextId === undefined || fields.length < 2 || fields.length % 2 === 1) {
    return wrongArity('xadd');
  }
  if (nextId(LOWEST_ID) === LOWEST_ID) {
    throw new CommandError('ERR The ID specified in XADD must be greater than 0-0');
  }
  const present = getStream(execution, key);
  if (present === undefined && mustExist) return null;
  const stream = present ?? NEW_STREAM;
  const { lastId, added } = marksOf(stream);
  if (lastId === HIGHEST_ID) throw new CommandError(EXHAUSTED);
  const id = nextId(lastId);
  // This is Redis's error text when a millisecond has no sequence number left.
  if (id === undefined) throw new CommandError('ERR Elements are too large to be stored');
  if (id <= lastId) throw new CommandError(TOO_LOW);
  if (added >= Number.MAX_SAFE_INTEGER && limitsCount(execution)) {
    throw new CommandError(COUNT_EXHAUSTED);
  }
  const longer = addEntry(execution, stream, id, fields);
  execution.notify('t', 'xadd', key);
  putCut(execution, key, longer, trim === undefined ? 0 : trimmedCount(execution, longer, trim));
  return idText(id);
}

/** Stores a stream without its `count` oldest entries. */
function putCut(execution: Execution, key: ByteString, stream: Collection, count: number): void {
  putCollection(execution, key, count > 0 ? removeOldest(execution, stream, count) : stream);
  if (count > 0) execution.notify('t', 'xtrim', key);
}

function xtrim(execution: Execution, argv: readonly ByteString[]): Reply {
  const { trim } = parseOptions(argv, false);
  const stream = getStream(execution, argv[1]!);
  const count = stream === undefined ? 0 : trimmedCount(execution, stream, trim!);
  if (count > 0) putCut(execution, argv[1]!, stream!, count);
  return count;
}

function xdel(execution: Execution, argv: readonly ByteString[]): Reply {
  const key = argv[1]!;
  const stream = getStream(execution, key);
  if (stream === undefined) return 0;
  spendOnElements(writing(execution), argv.length - 2);
  const ids = argv.slice(2).map((text) => parseId(text));
  let left = stream;
  for (const id of ids) left = removeEntry(execution, left, id) ?? left;
  const gone = lengthOf(stream) - lengthOf(left);
  if (gone === 0) return 0;
  putCollection(execution, key, left);
  execution.notify('t', 'xdel', key);
  return gone;
}

function range(isReverse: boolean) {
  return (execution: Execution, argv: readonly ByteString[]): Reply => {
    const [start, end] = isReverse ? [argv[3]!, argv[2]!] : [argv[2]!, argv[3]!];
    const [first, last] = [intervalStart(start), intervalEnd(end)];
    let count: number | undefined;
    for (let i = 4; i < argv.length; i += 2) {
      const text = argv[i + 1];
      if (argv[i]!.toUpperCase() !== 'COUNT' || text === undefined) {
        throw new CommandError(SYNTAX_ERROR);
      }
      count = Math.max(0, clampInteger(requireInteger(text)));
    }
    const stream = getStream(execution, argv[1]!);
    if (stream === undefined) return [];
    if (count === 0) return NULL_ARRAY;
    return showEntries(execution, stream, [first, last], count ?? 0, isReverse);
  };
}

function xsetid(execution: Execution, argv: readonly ByteString[]): Reply {
  const lastId = parseId(argv[2]!);
  const refusal = limitsCount(execution) && countRefusal(argv);
  if (refusal) throw new CommandError(refusal);
  let added: number | undefined;
  let deletedId = LOWEST_ID;
  for (let i = 3; i < argv.length; i += 2) {
    const word = argv[i]!.toUpperCase();
    const text = argv[i + 1];
    if (word === 'ENTRIESADDED' && text !== undefined) {
      added = clampInteger(requireInteger(text));
      if (added < 0) throw new CommandError('ERR entries_added must be positive');
    } else if (word === 'MAXDELETEDID' && text !== undefined) {
      deletedId = parseId(text);
      if (lastId < deletedId) throw smallerThan('the provided max_deleted_entry_id');
    } else throw new CommandError(SYNTAX_ERROR);
  }
  const stream = getStream(execution, argv[1]!);
  if (stream === undefined) throw new CommandError(NO_SUCH_KEY);
  const marks = marksOf(stream);
  if (lastId < newestId(execution, stream)) {
    throw smallerThan('the target stream top item');
  }
  if (added !== undefined && lengthOf(stream) > added) {
    throw new CommandError(
      'ERR The entries_added specified in XSETID is smaller than the target stream length',
    );
  }
  putCollection(execution, argv[1]!, {
    ...stream,
    marks: {
      lastId,
      deletedId: deletedId === LOWEST_ID ? marks.deletedId : deletedId,
      added: added ?? marks.added,
      length: marks.length,
    },
  });
  execution.notify('t', 'xsetid', argv[1]!);
  return OK;
}

function smallerThan(what: string): CommandError {
  return new CommandError(`ERR The ID specified in XSETID is smaller than ${what}`);
}

function requireStream(execution: Execution, key: ByteString): Collection {
  const stream = getStream(execution, key);
  if (stream === undefined) throw new CommandError(NO_SUCH_KEY);
  return stream;
}

/** Entries that XINFO STREAM … FULL shows unless COUNT says otherwise. */
const FULL_COUNT = 10;

function infoStream(execution: Execution, argv: readonly ByteString[]): Reply {
  const stream = requireStream(execution, argv[2]!);
  const { lastId, deletedId, added } = marksOf(stream);
  const [oldest] = showAll(execution, stream, 1);
  const [newest] = showAll(execution, stream, 1, true);
  const nodes = Math.ceil(lengthOf(stream) / NODE_ENTRIES);
  const items: Reply[] = [
    ...['length', lengthOf(stream), 'radix-tree-keys', nodes, 'radix-tree-nodes', nodes + 1],
    ...['last-generated-id', idText(lastId), 'max-deleted-entry-id', idText(deletedId)],
    ...['entries-added', added, 'recorded-first-entry-id', oldest?.[0] ?? idText(LOWEST_ID)],
  ];
  if (argv.length === 3) {
    items.push('groups', 0, 'first-entry', oldest ?? null, 'last-entry', newest ?? null);
  } else items.push('entries', showAll(execution, stream, fullCount(argv)), 'groups', []);
  return { kind: 'map', items };
}

function showAll(execution: Execution, stream: Collection, count: number, isReverse = false) {
  return showEntries(execution, stream, [LOWEST_ID, HIGHEST_ID], count, isReverse);
}

/** `FULL [COUNT n]`. */
function fullCount(argv: readonly ByteString[]): number {
  const [, subcommand, , full, word, text] = argv;
  const hasCount = argv.length === 6 && word!.toUpperCase() === 'COUNT';
  if (full!.toUpperCase() !== 'FULL' || (argv.length > 4 && !hasCount)) {
    throw new CommandError(
      `ERR unknown subcommand or wrong number of arguments for '${subcommand}'. Try XINFO HELP.`,
    );
  }
  const count = text === undefined ? FULL_COUNT : clampInteger(requireInteger(text));
  return count < 0 ? FULL_COUNT : count;
}

const { read, write } = family(['stream'], SINCE.redisCollections);
const DESCRIBED = keysAt(SUBCOMMAND_KEY, 'RO access');

const xinfo = container('xinfo', ['stream'], 'Looks into streams.', [
  read('xinfo|stream', -3, READ, DESCRIBED, 'Describes a stream.', infoStream),
  read('xinfo|groups', 3, READ, DESCRIBED, 'Empty: there are no groups.', (execution, argv) => {
    requireStream(execution, argv[2]!);
    return [];
  }),
]);

export const streamCommands: readonly CommandSpec[] = [
  write(
    'xadd',
    -5,
    GROW_FAST,
    oneKey('RW update'),
    'Adds an entry to a stream.',
    xadd,
    NOT_FOR_LOCKS,
  ),
  write('xtrim', -4, WRITE, oneKey('RW delete'), 'Removes the oldest entries.', xtrim, {
    ...NOT_FOR_LOCKS,
    trims: true,
  }),
  write(
    'xdel',
    -3,
    WRITE_FAST,
    oneKey('RW delete'),
    'Removes entries by their IDs.',
    xdel,
    NOT_FOR_LOCKS,
  ),
  read('xlen', 2, READ_FAST, oneKey('RO'), 'Counts the entries of a stream.', (execution, argv) => {
    return lengthOf(getStream(execution, argv[1]!));
  }),
  read('xrange', -4, READ, oneKey('RO access'), 'Returns entries between two IDs.', range(false)),
  read('xrevrange', -4, READ, oneKey('RO access'), 'The same from the newest on.', range(true)),
  write(
    'xsetid',
    -3,
    GROW_FAST,
    oneKey('RW update'),
    'Sets the last ID of a stream.',
    xsetid,
    NOT_FOR_LOCKS,
  ),
  { ...xinfo, level: SINCE.redisCommands },
];
