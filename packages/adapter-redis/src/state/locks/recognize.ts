import { type ByteString, ProcedureFamily } from '@lockstep/model';
import type { AnyKeyspace, StateReader } from '@lockstep/state-machine';
import type { Collection, RedisRecord } from '../value.ts';

/** The id of the procedure that `unlock --force` submits. */
export const FORCED_RELEASE = ProcedureFamily.Redis + 6;

/** Redisson's hash field for a holder: client id, thread id, and `:write` in a write lock. */
export const REDISSON_HOLDER = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}:-?\d+(:write)?$/;
const NOBODY: readonly ByteString[] = [];

/** The holders of a Redisson lock; none for any other hash. */
export function redissonHolders({ kind, elements }: Collection): readonly ByteString[] {
  if (kind !== 'hash' || elements === undefined) return NOBODY;
  const holders: ByteString[] = [];
  for (const { name } of elements) {
    if (REDISSON_HOLDER.test(name)) holders.push(name);
    else if (name !== 'mode') return NOBODY;
  }
  return holders;
}

/**
 * Whether a record without a lock note is a lock: it expires, and it is either a string that was
 * written only because the key was free, or a Redisson hash.
 */
export function isClientLock(record: RedisRecord | undefined): boolean {
  if (record === undefined || record.deadline === 0) return false;
  const { value } = record;
  return value.kind === 'string' ? value.claimed === true : redissonHolders(value).length > 0;
}

/**
 * The owner of a record that may be a lock: a string that expires or that LOCK took, or an expiring
 * hash of one counter. Scripts can call LOCK LIST, so changing this rule needs a new feature level.
 */
export function lockOwner(
  reader: StateReader,
  keyspace: AnyKeyspace,
  key: ByteString,
  { value, deadline, lease }: RedisRecord,
): ByteString | undefined {
  if (value.kind === 'hash' && deadline !== 0) return onlyCounter(value);
  if (value.kind !== 'string') return undefined;
  if (deadline !== 0 || lease !== 0) return value.text;
  return reader.lockNote(keyspace, key) === undefined ? undefined : value.text;
}

/** The name of a hash's only field, if its value is a positive integer. */
function onlyCounter({ elements = [] }: Collection): ByteString | undefined {
  const [field] = elements;
  if (elements.length !== 1 || field === undefined) return undefined;
  return /^[1-9]\d*$/.test(String(field.value)) ? field.name : undefined;
}

/** Joins database and key. The prefix is one character above 255, or nothing for database 0. */
export const lockKey = (db: number, key: ByteString): string =>
  db === 0 ? key : String.fromCharCode(256 + db) + key;

export function splitLockKey(joined: string): [db: number, key: ByteString] {
  const db = joined.charCodeAt(0) - 256;
  return db > 0 ? [db, joined.slice(1)] : [0, joined];
}
