import {
  ascending,
  type ByteString,
  fromByteString,
  mapSliced,
  runWhole,
  type Sliced,
  sortSliced,
  utf8Text,
} from '@lockstep/model';
import { isClosed, type LockRow, type StateReader } from '@lockstep/state-machine';
import type { Execution } from '../state/command.ts';
import { keyspaceOf, redisKeyspaces } from '../state/keyspaces.ts';
import type { ScanIndex } from '../state/scan.ts';
import type { Collection, RedisRecord } from '../state/value.ts';
import {
  matches,
  pageOf,
  parseCursor,
  parseScanOptions,
  recordOnPage,
  SCAN_CURSOR_MAX,
} from '../values/scan-options.ts';
import type { Reply } from '../wire/reply.ts';

/**
 * Owner of a lock; undefined: not one. A string that ends by itself, or that LOCK took, and a hash
 * of one counter that ends by itself (Redisson); anything else is data.
 */
export function lockOwner(
  reader: StateReader,
  db: number,
  key: ByteString,
  { value, deadline, lease }: RedisRecord,
): ByteString | undefined {
  if (value.kind === 'hash' && deadline !== 0) return onlyCounter(value);
  if (value.kind !== 'string') return undefined;
  if (deadline !== 0 || lease !== 0) return value.text;
  return reader.lockNote(keyspaceOf(db), key) === undefined ? undefined : value.text;
}

/** Name of the only field of a hash, if it counts something. */
function onlyCounter({ elements = [] }: Collection): ByteString | undefined {
  const [field] = elements;
  if (elements.length !== 1 || field === undefined) return undefined;
  return /^[1-9]\d*$/.test(String(field.value)) ? field.name : undefined;
}

/** LOCK LIST cursor [MATCH p] [OWNER o] [COUNT n]; pages like SCAN. */
export function listLocks(execution: Execution, argv: readonly ByteString[]): Reply {
  const cursor = parseCursor(argv[2]!);
  const { count, pattern, other: owner } = parseScanOptions(argv, 3, 'OWNER');
  if (cursor >= SCAN_CURSOR_MAX) return ['0', []];
  const { reader, db } = execution;
  const page = pageOf(execution, reader.index<ScanIndex>(keyspaceOf(db)), cursor, count);
  const found = page.keys.filter((key) => {
    const record = recordOnPage(execution, key);
    const holder = record && lockOwner(reader, db, key, record);
    if (holder === undefined || (owner !== undefined && holder !== owner)) return false;
    return matches(execution, pattern, key);
  });
  return [String(page.next), found];
}

/** Rows of `lockstep locks`, by database and name. `times` come with a barrier. */
export function listRedisLocks(
  state: StateReader,
  times: { readonly clusterMs: number },
): LockRow[] {
  return runWhole(redisLocks(state, times.clusterMs));
}

interface FoundLock {
  readonly db: number;
  readonly key: ByteString;
  readonly row: LockRow;
}

const compareLocks = (a: FoundLock, b: FoundLock): number =>
  ascending(a.row.name, b.row.name) || a.db - b.db || ascending(a.key, b.key);

/** The same in slices. A lock that changes hands meanwhile is listed once, as last seen. */
export function* redisLocks(state: StateReader, clusterMs: number): Sliced<LockRow[]> {
  const found: FoundLock[] = [];
  for (const [db, keyspace] of redisKeyspaces.entries()) {
    for (const [key, record] of state.eachRecord(keyspace)) {
      const holder = lockOwner(state, db, key, record);
      if (holder !== undefined) {
        const row: LockRow = {
          door: 'redis',
          name: db === 0 ? shown(key) : `${db}:${shown(key)}`,
          holder: shown(holder),
          token: record.token,
          leaseMsLeft: millisecondsLeft(state, record, clusterMs),
          waiters: state.waiterCount(keyspace, key),
          ...(isClosed(state, keyspace, key) && { closed: true }),
        };
        found.push({ db, key, row });
      }
      yield;
    }
  }
  const sorted = yield* sortSliced(found, compareLocks);
  return yield* mapSliced(sorted.entries(), ([at, { db, key, row }]) => {
    const next = sorted[at + 1];
    return next?.db === db && next.key === key ? undefined : row;
  });
}

export function millisecondsLeft(
  state: StateReader,
  record: RedisRecord,
  clusterMs: number,
): number | undefined {
  const lease = record.lease === 0 ? undefined : state.lease(record.lease);
  const deadlines = [record.deadline, lease?.deadline ?? 0].filter((deadline) => deadline !== 0);
  if (deadlines.length === 0) return undefined;
  return Math.max(0, Math.min(...deadlines) - clusterMs);
}

/** Keys are bytes, people read UTF-8. */
function shown(text: ByteString): string {
  return utf8Text(fromByteString(text));
}
