import type { ByteString } from '@lockstep/model';
import type { Collection, RedisRecord } from './value.ts';

/** From this feature level on, a string records that it was `claimed`. */
export const CLAIMS_LEVEL = 3;

/** Redisson's field for a holder: client id and thread id, marked in a write lock. */
const REDISSON_HOLDER = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}:-?\d+(:write)?$/;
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

/** Database and key in one string: database 0 has no prefix, the others a character above 255. */
export const lockKey = (db: number, key: ByteString): string =>
  db === 0 ? key : String.fromCharCode(256 + db) + key;

export function splitLockKey(joined: string): [db: number, key: ByteString] {
  const db = joined.charCodeAt(0) - 256;
  return db > 0 ? [db, joined.slice(1)] : [0, joined];
}
