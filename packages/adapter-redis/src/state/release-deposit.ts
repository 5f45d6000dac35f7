// Some libraries write more when they release a lock than they delete. A tenant pays for that when
// it takes the lock, so the release needs no free space. A change here needs a feature level.
import type { ByteString } from '@lockstep/model';
import { MEMORY_COST } from '@lockstep/state-machine';
import type { RedisRecord } from './value.ts';

/** Redisson's field is a client's UUID and a thread, and its value is the number of holds. */
const HOLDER = /^[\da-f-]{36}:-?\d+(?::write)?$/;
const HOLDS = /^[1-9]\d{0,5}$/;
/** A counter can look like a number of holds, so a key pays for only this many repeated holds. */
const REPEATS_MAX = 15;
/** `redisson_unlock_latch:{NAME}:ID` and its value, without the name. */
const LATCH_BYTES = MEMORY_COST.record + 80;
/** python-redis-lock replaces `lock:NAME` with a list of one item. */
const SIGNAL_BYTES = 320;
/** Releasing a semaphore raises a counter, which can gain digits. */
const COUNTER_DIGITS = 10;

export function releaseDeposit(key: ByteString, { value, deadline }: RedisRecord): number {
  if (value.kind === 'string') {
    const { text } = value;
    if (key.startsWith('lock:')) return Math.max(0, SIGNAL_BYTES - text.length);
    return text.length < COUNTER_DIGITS && /^\d+$/.test(text) ? COUNTER_DIGITS - text.length : 0;
  }
  // Redisson's locks always expire.
  if (value.kind !== 'hash' || deadline === 0) return 0;
  let [holders, repeats] = [0, 0];
  for (const { name, value: count } of value.elements ?? []) {
    if (!HOLDER.test(name) || !HOLDS.test(count as ByteString)) continue;
    holders++;
    repeats += Number(count) - 1;
  }
  const holds = holders + Math.min(repeats, REPEATS_MAX);
  // Each unlock leaves a latch. The last one deletes the hash, which is larger.
  return Math.max(0, holds - 1) * (LATCH_BYTES + key.length);
}
