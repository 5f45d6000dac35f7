// SET NX with a TTL takes a lock, but it also stores one-time codes and sessions. Only the key's
// use tells them apart. The lock history asks here, and no reply depends on it.
// Apply calls only `hasLockPrefix`, for the changes of tracked keys.
import { type ByteString, SINCE, toByteString, utf8Bytes } from '@lockstep/model';
import type { ClusterOption, StateReader } from '@lockstep/state-machine';
import type { RedisRecord } from '../value.ts';

export const lockPrefixes: ClusterOption<string> = {
  name: 'redis-lock-prefixes',
  default: '',
  doc: 'Comma-separated prefixes of keys whose values the lock history may keep. `*` is all keys.',
  since: SINCE.historyDigests,
};

const usedAsLocks = new WeakSet<RedisRecord>();

/** A client has asked for the record's token, or has renewed it as its owner. */
export function noteUseAsLock(record: RedisRecord | undefined): void {
  if (record !== undefined && isClaimedValue(record)) usedAsLocks.add(record);
}

const isClaimedValue = ({ value }: RedisRecord): boolean =>
  value.kind === 'string' && value.claimed === true;

let parsed = { text: '', prefixes: [] as ByteString[] };

export function hasLockPrefix(state: StateReader, key: ByteString): boolean {
  const text = state.option(lockPrefixes);
  if (text === '') return false;
  if (text !== parsed.text) {
    const given = text.split(',').flatMap((one) => one.trim() || []);
    const prefixes = given.map((one) => toByteString(utf8Bytes(one.replace(/\*$/, ''))));
    parsed = { text, prefixes };
  }
  return parsed.prefixes.some((prefix) => key.startsWith(prefix));
}

/** See `LockParty.valueUse`. */
export function valueUseOf(
  state: StateReader,
  key: ByteString,
  record: RedisRecord,
  hasNote: boolean,
): 'lock' | 'unknown' | undefined {
  if (!isClaimedValue(record)) return undefined;
  return hasNote || usedAsLocks.has(record) || hasLockPrefix(state, key) ? 'lock' : 'unknown';
}
