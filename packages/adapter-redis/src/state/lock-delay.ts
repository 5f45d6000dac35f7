import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import {
  type ClusterOption,
  closeLock,
  type Lease,
  outliveLease,
  type Transaction,
} from '@lockstep/state-machine';
import type { RedisKeyspace, RedisRecord } from './value.ts';
import { ownerOf, type RedisValue, stringValue } from './value.ts';

export const lockDelay: ClusterOption<string> = {
  name: 'redis-lock-delay',
  default: '',
  doc: 'How long a lock stays closed after its holder is lost, by prefix: `15000:report: 500:`.',
  since: SINCE.lockDelay,
  form: {
    fits: (text) => parseDelays(text) !== undefined,
    words: 'MS:PREFIX with spaces between, up to 3600000 ms',
  },
};

/** One hour. A lock that must stay closed for longer should be held by an operator. */
export const DELAY_MS_MAX = 3_600_000;
const TEXT_MAX = 4096;

/** Delays in ms by prefix. */
export type LockDelays = ReadonlyMap<ByteString, number>;

/** Returns undefined if a rule is malformed or the text is too long. */
export function parseDelays(text: string): LockDelays | undefined {
  const delays = new Map<ByteString, number>();
  if (text.length > TEXT_MAX) return undefined;
  for (const rule of text.split(' ')) {
    if (rule === '') continue;
    const [, ms, prefix] = /^(\d{1,7}):(.*)$/.exec(rule) ?? [];
    if (prefix === undefined || !isPrefix(prefix) || Number(ms) > DELAY_MS_MAX) return undefined;
    if (Number(ms) > 0) delays.set(prefix, Number(ms));
  }
  return delays;
}

/** A prefix cannot contain a space, which separates rules, or a byte below it. */
export const isPrefix = (text: ByteString): boolean => /^[!-\u00ff]*$/.test(text);

export function showDelays(delays: LockDelays): string {
  return [...delays].map(([prefix, ms]) => `${ms}:${prefix}`).join(' ');
}

/** Caches the parsed rules: locks expire by the thousand, and rules rarely change. */
let known: { readonly text: string; readonly delays: LockDelays } = { text: '', delays: new Map() };

/** The longest matching prefix takes precedence. */
export function delayOf(text: string, key: ByteString): number {
  if (known.text !== text) known = { text, delays: parseDelays(text) ?? new Map() };
  let longest = -1;
  let delayMs = 0;
  for (const [prefix, ms] of known.delays) {
    if (prefix.length <= longest || !key.startsWith(prefix)) continue;
    longest = prefix.length;
    delayMs = ms;
  }
  return delayMs;
}

/** Removes a key whose TTL or connection ended. A lock with a delay rule is closed instead. */
export function loseLock(
  tx: Transaction,
  keyspace: RedisKeyspace,
  key: ByteString,
  record: RedisRecord,
): void {
  const text = tx.option(lockDelay);
  const delayMs = text === '' || ownerOf(record) === undefined ? 0 : delayOf(text, key);
  if (delayMs === 0) tx.delete(keyspace, key);
  else closeLock(tx, keyspace, key, nobodys(record.value), delayMs);
}

/** An ownerless value of the same type: a library that locks with a hash expects a hash. */
function nobodys({ kind }: RedisValue): RedisValue {
  return kind === 'string' ? stringValue('') : { kind, elements: [{ name: '', value: '1' }] };
}

/** Called when a connection ends without releasing its SESSION locks. */
export function loseSessionLocks(tx: Transaction, { handle }: Lease): void {
  for (const { keyspace, key } of tx.leaseKeys(handle)) {
    if (outliveLease(tx, keyspace, key, handle)) continue;
    loseLock(tx, keyspace, key, tx.get(keyspace, key)!);
  }
}
