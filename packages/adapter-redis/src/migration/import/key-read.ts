// Reads a source key atomically: one command returns the whole value. Reading in pages would mix
// versions, and might never finish for a key that keeps changing.
import { type ByteString, LIMITS } from '@lockstep/model';
import { ErrorReply, type RespValue } from '../../client/resp-client.ts';
import type { RedisSource, Words } from './source.ts';

/** A key that is not imported. The report prints the message after the word "keys". */
export class LeftOut extends Error {
  override name = 'LeftOut';
}

/** For each type, the commands that return its size and its whole value. */
export const TYPES = {
  string: { size: 'STRLEN', read: ['GET'] },
  list: { size: 'LLEN', read: ['LRANGE', '0', '-1'] },
  set: { size: 'SCARD', read: ['SMEMBERS'] },
  hash: { size: 'HLEN', read: ['HGETALL'] },
  zset: { size: 'ZCARD', read: ['ZRANGE', '0', '-1', 'WITHSCORES'] },
  stream: { size: 'XLEN', read: ['XRANGE', '-', '+'] },
} as const;

export type KeyType = keyof typeof TYPES;

export interface SourceKey {
  readonly type: KeyType;
  /** The reply of the type's `read`. */
  readonly value: RespValue;
  /** On the `performance.now()` clock. Undefined if the key does not expire. */
  readonly expiresAtMs: number | undefined;
  /** The highest ID that a stream has issued. */
  readonly lastId?: string;
}

/** PTTL's reply for a missing key. */
const GONE = -2;
const ATTEMPTS = 10;
/** Hash fields in one HPTTL. */
const FIELDS_PER_CALL = 1000;
/** Room for the command's other arguments. */
const WORDS_BYTES = 1024;

export const isTooLarge = (bytes: number, key: ByteString): boolean =>
  bytes + key.length + WORDS_BYTES > LIMITS.commandBytesMaxRedis;

const isWrongType = (reply: RespValue | undefined): boolean =>
  reply instanceof ErrorReply && reply.message.startsWith('WRONGTYPE');

/** The key's type, and its size in bytes or items. Undefined if the key does not exist. */
export async function measureKey(
  source: RedisSource,
  key: ByteString,
): Promise<{ type: KeyType; size: number } | undefined> {
  const type = String(await source.call('TYPE', key));
  if (type === 'none') return undefined;
  if (!Object.hasOwn(TYPES, type)) {
    throw new LeftOut(`of type ${type}, which Lockstep does not support`);
  }
  const size = await source.attempt(TYPES[type as KeyType].size, key);
  if (size instanceof Error && !isWrongType(size)) throw size;
  if (type === 'string' && isTooLarge(Number(size), key)) {
    throw new LeftOut('of more than 4 MiB, the most that an import copies in one string');
  }
  return { type: type as KeyType, size: Number(size) || 0 };
}

/** For each key, its value if it is a short string or a hash of one lasting field, and its PTTL. */
const READ_LOCKS = `
local found, mayExpire = {}, true
for at, key in ipairs(KEYS) do
  local kind, value = redis.call('TYPE', key).ok, false
  if kind == 'string' and redis.call('STRLEN', key) <= 1024 then
    value = redis.call('GET', key)
  elseif kind == 'hash' and redis.call('HLEN', key) == 1 then
    value = redis.call('HGETALL', key)
    local left = mayExpire and redis.pcall('HPTTL', key, 'FIELDS', 1, value[1])
    if left and left.err and left.err:find('Unknown') then mayExpire, left = false, false end
    if #value[1] + #value[2] > 1024 or (left and left[1] ~= -1) then value = false end
  end
  found[2 * at - 1], found[2 * at] = value, redis.call('PTTL', key)
end
return found`;

/**
 * Reads the keys that look like locks with one command, since clients wait during a cut-over. The
 * others are undefined. So are all, if the source refuses the script.
 */
export async function readLocks(
  source: RedisSource,
  keys: readonly ByteString[],
): Promise<(SourceKey | undefined)[]> {
  const found = await source.attempt('EVAL', READ_LOCKS, String(keys.length), ...keys);
  const answeredAtMs = performance.now();
  if (!Array.isArray(found)) return [];
  return keys.map((_, at) => {
    const [value = null, left] = [found[2 * at], Number(found[2 * at + 1])];
    if (value === null || left === GONE) return undefined;
    const expiresAtMs = left < 0 ? undefined : answeredAtMs + left;
    return { type: typeof value === 'string' ? 'string' : 'hash', value, expiresAtMs };
  });
}

/** Undefined when the key is gone. `likely` is its type when it was measured. */
export async function readKey(
  source: RedisSource,
  key: ByteString,
  likely: KeyType,
): Promise<SourceKey | undefined> {
  let type: KeyType | undefined = likely;
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    const read = await readOnce(source, key, type);
    if (read !== 'changed') return read;
    type = (await measureKey(source, key))?.type;
    if (type === undefined) return undefined;
  }
  throw new LeftOut('that were replaced each time they were read; stop their writers');
}

async function readOnce(
  source: RedisSource,
  key: ByteString,
  type: KeyType,
): Promise<SourceKey | undefined | 'changed'> {
  const [command, ...rest] = TYPES[type].read;
  const more: Words[] = type === 'stream' ? [['XINFO', 'STREAM', key]] : [];
  const askedAtMs = performance.now();
  const replies = await source.together([
    ['PTTL', key],
    [command, key, ...rest],
    ['PTTL', key],
    ...more,
  ]);
  const answeredAtMs = performance.now();
  const [before, value = null, after, info] = replies;
  if (before === GONE || after === GONE) return before === after ? undefined : 'changed';
  const isEmpty = value === null || (Array.isArray(value) && value.length === 0);
  if (replies.some(isWrongType) || (isEmpty && type !== 'stream')) return 'changed';
  if (info instanceof Error && /no such key/.test(info.message)) return 'changed';
  const failure = replies.find((reply) => reply instanceof Error);
  if (failure !== undefined) throw failure;
  // Without MULTI, the TTL belongs to the value only if the reads before and after agree.
  const [first, last] = [Number(before), Number(after)];
  const isSteady = first < 0 === last < 0 && first >= last;
  if (!isSteady || first - last > answeredAtMs - askedAtMs + 1) return 'changed';
  const read = { type, value, expiresAtMs: last < 0 ? undefined : answeredAtMs + last };
  if (type === 'stream') return withStreamInfo(read, info as RespValue[]);
  if (type === 'hash' && source.mayExpireFields) {
    await refuseExpiringFields(source, key, value as ByteString[]);
  }
  return read;
}

function withStreamInfo(read: SourceKey, info: readonly RespValue[]): SourceKey | 'changed' {
  const told = (name: string) => info[info.indexOf(name) + 1];
  if (told('groups') !== 0) {
    throw new LeftOut('of type stream with consumer groups, which Lockstep does not support');
  }
  const entries = read.value as [id: string, fields: ByteString[]][];
  const lastEntry = told('last-entry') as [id: string] | null;
  if (told('length') !== entries.length || lastEntry?.[0] !== entries.at(-1)?.[0]) return 'changed';
  return { ...read, lastId: String(told('last-generated-id')) };
}

/** Since Redis 7.4, hash fields can have a TTL. Once imported, they would never expire. */
async function refuseExpiringFields(
  source: RedisSource,
  key: ByteString,
  pairs: readonly ByteString[],
): Promise<void> {
  for (let at = 0; at < pairs.length; at += 2 * FIELDS_PER_CALL) {
    const fields = pairs.slice(at, at + 2 * FIELDS_PER_CALL).filter((_, i) => i % 2 === 0);
    const left = await source.attempt('HPTTL', key, 'FIELDS', String(fields.length), ...fields);
    if (left instanceof Error) {
      if (/^ERR unknown command/i.test(left.message)) source.mayExpireFields = false;
      if (isWrongType(left) || !source.mayExpireFields) return;
      if (!left.message.startsWith('NOPERM')) throw left;
      throw new LeftOut('of type hash: the source user may not run HPTTL to see if fields expire');
    }
    if ((left as number[]).some((ms) => ms >= 0)) {
      throw new LeftOut('of type hash with fields that expire, which Lockstep does not support');
    }
  }
}
