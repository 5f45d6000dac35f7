import { type ByteString, NO_LEASE, SINCE } from '@lockstep/model';
import { ALL_MEMBERS, mark } from '@lockstep/state-machine';
import { dropElements, duplicateElements, elementKeyspaces } from '../state/collections.ts';
import type { CommandSpec, DataCommand, Execution } from '../state/command.ts';
import { databaseFrom, databasesFrom, keyspaceOf } from '../state/keyspaces.ts';
import { ownerAsText } from '../state/locks/bridge.ts';
import { type FlushedEvent, notifyKeyspace, REDIS_PROTOCOL } from '../state/notification.ts';
import type { ScanIndex } from '../state/scan.ts';
import type { RedisRecord } from '../state/value.ts';
import { elementBytes, type RedisValue, writtenBytes } from '../state/value.ts';
import { deleteKey, dropFormer, putRecord, requireSpace, writing } from '../values/access.ts';
import { PageBudget } from '../values/page-budget.ts';
import { prefixedKeys, prefixedPage } from '../values/prefixed-keys.ts';
import {
  keyPageOf,
  matches,
  pageReply,
  parseCursor,
  parseScanOptions,
  recordOnPage,
  SCAN_CURSOR_MAX,
  seesAllKeys,
} from '../values/scan-options.ts';
import { CommandError, NO_SUCH_KEY, SYNTAX_ERROR } from '../wire/errors.ts';
import { parseInteger } from '../wire/integer.ts';
import { error, OK, type Reply, status } from '../wire/reply.ts';
import { encoding } from './encoding.ts';
import {
  ALL_KEYS,
  container,
  type Effects,
  FOR_LOCKS,
  family,
  GROW,
  keysAt,
  NOT_FOR_LOCKS,
  noKeys,
  oneKey,
  READ,
  READ_FAST,
  SUBCOMMAND_KEY,
  TWO_KEYS,
  WRITE,
  WRITE_FAST,
} from './row.ts';

/** Keys that KEYS reads between two charges to the budget. */
const KEYS_PAGE = 1000;

function countDeleted(execution: Execution, argv: readonly ByteString[]): Reply {
  let count = 0;
  for (let i = 1; i < argv.length; i++) if (deleteKey(execution, argv[i]!)) count++;
  return count;
}

function exists(execution: Execution, argv: readonly ByteString[]): Reply {
  let count = 0;
  for (let i = 1; i < argv.length; i++) if (execution.get(argv[i]!) !== undefined) count++;
  return count;
}

function type(execution: Execution, argv: readonly ByteString[]): Reply {
  const kind = execution.get(argv[1]!)?.value.kind ?? 'none';
  // Symfony's scripts treat a string as another library's lock, but fail on Redisson's hash.
  const isOthers = kind === 'hash' && execution.inScript && ownerAsText(execution, argv[1]!);
  return status(isOthers ? 'string' : kind);
}

/** Writes a record under another key, with the same deadline and a new token. */
function storeAt(
  execution: Execution,
  db: number,
  key: ByteString,
  { deadline }: RedisRecord,
  value: RedisValue,
): void {
  execution.spendBytes(writtenBytes(value));
  dropFormer(execution, key, db);
  const options = { deadline, lease: NO_LEASE, token: 'new' } as const;
  putRecord(execution, db, key, value, options);
  if (value.kind === 'string') return;
  const keyspace = keyspaceOf(db);
  mark(writing(execution), { keyspace, key, names: [ALL_MEMBERS], effect: 'put', areHolds: false });
}

/** Copies a value for another key or database. A large collection gets its own elements. */
function duplicate(execution: Execution, value: RedisValue, db: number): RedisValue {
  if (value.kind === 'string' || value.elements !== undefined) return value;
  // MOVE needs space too, because the old elements are freed only gradually.
  requireSpace(execution);
  return duplicateElements(writing(execution), execution.db, db, value, (element) => {
    execution.spend(1);
    execution.spendBytes(elementBytes(element));
  });
}

function move(execution: Execution, from: ByteString, to: ByteString, record: RedisRecord): void {
  writing(execution).delete(keyspaceOf(execution.db), from);
  storeAt(execution, execution.db, to, record, record.value);
  execution.notify('g', 'rename_from', from);
  execution.notify('g', 'rename_to', to);
}

function rename(execution: Execution, argv: readonly ByteString[]): Reply {
  const record = execution.get(argv[1]!);
  if (record === undefined) throw new CommandError(NO_SUCH_KEY);
  if (argv[1] !== argv[2]) move(execution, argv[1]!, argv[2]!, record);
  return OK;
}

function renamenx(execution: Execution, argv: readonly ByteString[]): Reply {
  const record = execution.get(argv[1]!);
  if (record === undefined) throw new CommandError(NO_SUCH_KEY);
  if (execution.get(argv[2]!) !== undefined) return 0;
  move(execution, argv[1]!, argv[2]!, record);
  return 1;
}

function parseDatabase(text: ByteString, execution: Execution): number {
  const db = parseInteger(text);
  if (db === undefined) throw new CommandError('ERR value is not an integer or out of range');
  return databaseFrom(execution, Number(db));
}

function copy(execution: Execution, argv: readonly ByteString[]): Reply {
  const [, source, target] = argv as [ByteString, ByteString, ByteString];
  let db = execution.db;
  let replace = false;
  for (let i = 3; i < argv.length; i++) {
    const word = argv[i]!.toUpperCase();
    if (word === 'REPLACE') replace = true;
    else if (word === 'DB' && i + 1 < argv.length) db = parseDatabase(argv[++i]!, execution);
    else throw new CommandError(SYNTAX_ERROR);
  }
  if (db === execution.db && source === target) {
    throw new CommandError('ERR source and destination objects are the same');
  }
  const record = execution.get(source);
  if (record === undefined) return 0;
  if (!replace && execution.reader.get(keyspaceOf(db), target) !== undefined) return 0;
  storeAt(execution, db, target, record, duplicate(execution, record.value, db));
  const tx = writing(execution);
  notifyKeyspace(tx, db, 'g', 'copy_to', target);
  return 1;
}

function moveToDatabase(execution: Execution, argv: readonly ByteString[]): Reply {
  const key = argv[1]!;
  const db = parseDatabase(argv[2]!, execution);
  if (db === execution.db) {
    throw new CommandError('ERR source and destination objects are the same');
  }
  const record = execution.get(key);
  if (record === undefined || execution.reader.get(keyspaceOf(db), key) !== undefined) return 0;
  storeAt(execution, db, key, record, duplicate(execution, record.value, db));
  const tx = writing(execution);
  dropElements(tx, execution.db, record.value);
  tx.delete(keyspaceOf(execution.db), key);
  execution.notify('g', 'move_from', key);
  notifyKeyspace(tx, db, 'g', 'move_to', key);
  return 1;
}

function indexOf(execution: Execution): ScanIndex {
  return execution.reader.index<ScanIndex>(keyspaceOf(execution.db));
}

/** Reading this many keys takes about 30 ms. */
export const KEYS_MAX = 50_000;
const PLAIN_KEYS_MAX = 500_000;

/** How many keys KEYS may read outside a script. */
export const plainKeysMax = (featureLevel: number): number =>
  featureLevel >= SINCE.largeRequests ? PLAIN_KEYS_MAX : KEYS_MAX;

/** In hash order, the same on every member. */
function keys(execution: Execution, argv: readonly ByteString[]): Reply {
  const pattern = argv[1]!;
  const { reader, db } = execution;
  const index = indexOf(execution);
  const keysMax = execution.inScript ? KEYS_MAX : plainKeysMax(reader.featureLevel);
  const prefixed = prefixedKeys(execution, index, pattern, keysMax);
  if (prefixed !== undefined) return prefixed;
  const size = reader.size(keyspaceOf(db));
  if (size > keysMax && reader.featureLevel >= SINCE.redisKeysLimit) {
    const count = seesAllKeys(execution) ? size : "all tenants'";
    return error(`ERR KEYS would hold up others while it reads ${count} keys: use SCAN`);
  }
  const found: ByteString[] = [];
  let from = 0;
  do {
    const page = keyPageOf(execution, index, from, KEYS_PAGE);
    for (const key of page.keys) {
      if (matches(execution, pattern, key)) found.push(key);
    }
    from = page.next;
  } while (from !== 0);
  return found;
}

function scan(execution: Execution, argv: readonly ByteString[]): Reply {
  const cursor = parseCursor(argv[1]!);
  const options = parseScanOptions(argv, 2, 'TYPE');
  const { count, pattern, other } = options;
  const kind = other?.toLowerCase();
  if (cursor >= SCAN_CURSOR_MAX) return ['0', []];
  const budget = new PageBudget(execution, pattern);
  const index = indexOf(execution);
  const page =
    prefixedPage(execution, index, cursor, options, budget) ??
    keyPageOf(execution, index, cursor, count, budget);
  return pageReply(budget, page, (key) => {
    if (!matches(execution, pattern, key)) return [];
    return kind === undefined || recordOnPage(execution, key)?.value.kind === kind ? [key] : [];
  });
}

function randomkey(execution: Execution): Reply {
  return indexOf(execution).choose(execution.seed()) ?? null;
}

function dbsize(execution: Execution): Reply {
  return execution.reader.size(keyspaceOf(execution.db));
}

function checkFlushMode(argv: readonly ByteString[]): void {
  const mode = argv[1]?.toUpperCase();
  const known = mode === undefined || mode === 'SYNC' || mode === 'ASYNC';
  if (!known || argv.length > 2) throw new CommandError(SYNTAX_ERROR);
}

/** Clearing takes 100 µs even for an empty database. It is free below SINCE.redisCosts. */
const CLEAR_STEPS = 2500;

function clear(execution: Execution, db: number): void {
  const tx = writing(execution);
  if (tx.featureLevel >= SINCE.redisCosts) tx.spend(CLEAR_STEPS);
  tx.clear(keyspaceOf(db));
  tx.clear(elementKeyspaces[db]!);
}

function flushdb(execution: Execution, argv: readonly ByteString[]): Reply {
  checkFlushMode(argv);
  clear(execution, execution.db);
  return OK;
}

function flushall(execution: Execution, argv: readonly ByteString[]): Reply {
  if (execution.tenant !== undefined) return flushdb(execution, argv);
  checkFlushMode(argv);
  for (const db of databasesFrom(execution)) {
    if (execution.reader.size(keyspaceOf(db)) > 0) clear(execution, db);
  }
  const tx = writing(execution);
  tx.emit(REDIS_PROTOCOL, { kind: 'flushed' } satisfies FlushedEvent);
  return OK;
}

/** OBJECT REFCOUNT and IDLETIME are constants: values are not shared, nor accesses tracked. */
function objectNumber(value: number) {
  return (execution: Execution, argv: readonly ByteString[]): Reply =>
    execution.get(argv[2]!) === undefined ? null : value;
}

function noFrequency(execution: Execution, argv: readonly ByteString[]): Reply {
  if (execution.get(argv[2]!) === undefined) return null;
  throw new CommandError(
    'ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note that ' +
      'when switching between policies at runtime LRU and LFU data will take some time to adjust.',
  );
}

const { read, write } = family(['keyspace']);
const DANGEROUS = { categories: ['keyspace', 'dangerous'] } as const;
const DELETES: Effects = FOR_LOCKS;
const RENAMES: Effects = {
  bridged: { movesTo: (argv) => [argv[2]!] },
  removal: (argv, { key }) => (argv[1] === key ? 'rename' : undefined),
};

function targetOfCopy(argv: readonly ByteString[]): [key: ByteString, db?: number] {
  const at = argv.findLastIndex((word, i) => i > 2 && /^db$/i.test(word));
  return at < 0 ? [argv[2]!] : [argv[2]!, Number(argv[at + 1])];
}

const object = (name: string, summary: string, run: DataCommand): CommandSpec =>
  read(`object|${name}`, 3, READ, keysAt(SUBCOMMAND_KEY, 'RO'), summary, run);

export const keyCommands: readonly CommandSpec[] = [
  write('del', -2, WRITE, keysAt(ALL_KEYS, 'RM delete'), 'Deletes keys.', countDeleted, DELETES),
  write(
    'unlink',
    -2,
    WRITE_FAST,
    keysAt(ALL_KEYS, 'RM delete'),
    'Deletes keys.',
    countDeleted,
    DELETES,
  ),
  read('exists', -2, READ_FAST, keysAt(ALL_KEYS, 'RO'), 'Counts which of the keys exist.', exists),
  read('touch', -2, READ_FAST, keysAt(ALL_KEYS, 'RO'), 'Counts which of the keys exist.', exists),
  read('type', 2, READ_FAST, oneKey('RO'), 'Names the type of a value.', type),
  write(
    'rename',
    3,
    WRITE,
    keysAt(TWO_KEYS, 'RW access delete', 'OW update'),
    'Renames a key.',
    rename,
    RENAMES,
  ),
  write(
    'renamenx',
    3,
    WRITE_FAST,
    keysAt(TWO_KEYS, 'RW access delete', 'OW insert'),
    'Renames a key to a free name.',
    renamenx,
    RENAMES,
  ),
  write(
    'copy',
    -3,
    GROW,
    keysAt(TWO_KEYS, 'RO access', 'OW update'),
    'Copies a value to another key.',
    copy,
    { ...NOT_FOR_LOCKS, bridged: { movesTo: targetOfCopy } },
  ),
  write(
    'move',
    3,
    WRITE_FAST,
    oneKey('RW access update'),
    'Moves a key to another database.',
    moveToDatabase,
    { ...RENAMES, bridged: { movesTo: (argv) => [argv[1]!, Number(argv[2])] } },
  ),
  read(
    'keys',
    2,
    READ,
    noKeys('filtered'),
    'Lists the keys that match a pattern.',
    keys,
    DANGEROUS,
  ),
  read('scan', -2, READ, noKeys('filtered'), 'Iterates over the keys.', scan),
  read('randomkey', 1, READ, noKeys('database'), 'Returns some key.', randomkey),
  read('dbsize', 1, READ_FAST, noKeys('database'), 'Counts the keys of the database.', dbsize),
  write('flushdb', -1, WRITE, noKeys('database'), 'Deletes all keys of the database.', flushdb, {
    ...NOT_FOR_LOCKS,
    ...DANGEROUS,
  }),
  write('flushall', -1, WRITE, noKeys('database'), 'Deletes all keys of all databases.', flushall, {
    ...NOT_FOR_LOCKS,
    ...DANGEROUS,
  }),
  container('object', ['keyspace'], 'Looks into how values are kept.', [
    object('encoding', 'Shows how a value is stored.', encoding),
    object('refcount', 'Always 1: values are not shared.', objectNumber(1)),
    object('idletime', 'Always 0: accesses are not tracked.', objectNumber(0)),
    {
      ...object('freq', 'Refused: accesses are not counted.', noFrequency),
      level: SINCE.redisCommands,
    },
  ]),
];
