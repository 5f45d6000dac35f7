import { type ByteString, NO_LEASE } from '@lockstep/model';
import { SINCE } from '@lockstep/model/internal';
import { ALL_MEMBERS, mark } from '@lockstep/state-machine/internal';
import { dropElements, duplicateElements, elementKeyspaces } from '../state/collections.ts';
import type { CommandSpec, Execution } from '../state/command.ts';
import { databaseFrom, databasesFrom, keyspaceOf } from '../state/keyspaces.ts';
import { ownerAsText } from '../state/locks/bridge.ts';
import { type FlushedEvent, notifyKeyspace, REDIS_PROTOCOL } from '../state/notification.ts';
import type { ScanIndex } from '../state/scan.ts';
import type { RedisRecord } from '../state/value.ts';
import { elementBytes, type RedisValue, writtenBytes } from '../state/value.ts';
import { deleteKey, dropFormer, putRecord, requireSpace, writing } from '../values/access.ts';
import { PageBudget } from '../values/page-budget.ts';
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
  notifyKeyspace(
    tx,
    tx.featureLevel >= SINCE.redisEvents ? db : execution.db,
    'g',
    'copy_to',
    target,
  );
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
  if (tx.featureLevel >= SINCE.redisEvents) notifyKeyspace(tx, db, 'g', 'move_to', key);
  return 1;
}

function indexOf(execution: Execution): ScanIndex {
  return execution.reader.index<ScanIndex>(keyspaceOf(execution.db));
}

/** Reading this many keys takes about 30 ms. */
export const KEYS_MAX = 50_000;

/** In hash order, the same on every member. */
function keys(execution: Execution, argv: readonly ByteString[]): Reply {
  const pattern = argv[1]!;
  const { reader, db } = execution;
  const size = reader.size(keyspaceOf(db));
  if (size > KEYS_MAX && reader.featureLevel >= SINCE.redisKeysLimit) {
    const count = seesAllKeys(execution) ? size : "all tenants'";
    return error(`ERR KEYS would hold up others while it reads ${count} keys: use SCAN`);
  }
  const index = indexOf(execution);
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
  const { count, pattern, other } = parseScanOptions(argv, 2, 'TYPE');
  const kind = other?.toLowerCase();
  if (cursor >= SCAN_CURSOR_MAX) return ['0', []];
  const budget = new PageBudget(execution, pattern);
  const page = keyPageOf(execution, indexOf(execution), cursor, count, budget);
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
  if (tx.featureLevel >= SINCE.redisEvents)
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

const ONE_KEY = [1, 1, 1] as const;
const ALL_KEYS = [1, -1, 1] as const;
const NO_KEYS = [0, 0, 0] as const;
const WRITE = ['write'] as const;
const READ = ['readonly'] as const;
const READ_FAST = ['readonly', 'fast'] as const;

function spec(
  name: string,
  arity: number,
  flags: CommandSpec['flags'],
  positions: CommandSpec['keys'],
  summary: string,
  run: NonNullable<CommandSpec['run']>,
): CommandSpec {
  return { name, arity, flags, keys: positions, summary, run };
}

const objectSubcommands = new Map<string, CommandSpec>([
  [
    'encoding',
    spec('object|encoding', 3, READ, [2, 2, 1], 'Shows how a value is stored.', encoding),
  ],
  [
    'refcount',
    spec(
      'object|refcount',
      3,
      READ,
      [2, 2, 1],
      'Always 1: values are not shared.',
      objectNumber(1),
    ),
  ],
  [
    'idletime',
    spec(
      'object|idletime',
      3,
      READ,
      [2, 2, 1],
      'Always 0: accesses are not tracked.',
      objectNumber(0),
    ),
  ],
]);

objectSubcommands.set('freq', {
  ...spec('object|freq', 3, READ, [2, 2, 1], 'Refused: accesses are not counted.', noFrequency),
  level: SINCE.redisCommands,
});

export const keyCommands: readonly CommandSpec[] = [
  spec('del', -2, WRITE, ALL_KEYS, 'Deletes keys.', countDeleted),
  spec('unlink', -2, ['write', 'fast'], ALL_KEYS, 'Deletes keys.', countDeleted),
  spec('exists', -2, READ_FAST, ALL_KEYS, 'Counts which of the keys exist.', exists),
  spec('touch', -2, READ_FAST, ALL_KEYS, 'Counts which of the keys exist.', exists),
  spec('type', 2, READ_FAST, ONE_KEY, 'Names the type of a value.', type),
  spec('rename', 3, WRITE, [1, 2, 1], 'Renames a key.', rename),
  spec('renamenx', 3, ['write', 'fast'], [1, 2, 1], 'Renames a key to a free name.', renamenx),
  spec('copy', -3, ['write', 'denyoom'], [1, 2, 1], 'Copies a value to another key.', copy),
  spec('move', 3, ['write', 'fast'], ONE_KEY, 'Moves a key to another database.', moveToDatabase),
  spec('keys', 2, READ, NO_KEYS, 'Lists the keys that match a pattern.', keys),
  spec('scan', -2, READ, NO_KEYS, 'Iterates over the keys.', scan),
  spec('randomkey', 1, READ, NO_KEYS, 'Returns some key.', randomkey),
  spec('dbsize', 1, READ_FAST, NO_KEYS, 'Counts the keys of the database.', dbsize),
  spec('flushdb', -1, WRITE, NO_KEYS, 'Deletes all keys of the database.', flushdb),
  spec('flushall', -1, WRITE, NO_KEYS, 'Deletes all keys of all databases.', flushall),
  {
    name: 'object',
    arity: -2,
    flags: [],
    keys: NO_KEYS,
    summary: 'Looks into how values are kept.',
    subcommands: objectSubcommands,
  },
];
