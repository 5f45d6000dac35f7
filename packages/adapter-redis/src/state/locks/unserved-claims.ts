// Recognizes the locks of Redis libraries that a bridge cannot queue. Apply uses these rules, so a
// change needs a new feature level.
import type { ByteString } from '@lockstep/model';
import {
  bridgedLock,
  lockPlaceAt,
  queuedNames,
  type StateReader,
  type UnservedClaim,
} from '@lockstep/state-machine';
import { type RedisKeyspace, type RedisRecord, type RedisValue, sizeOf } from '../value.ts';

export const Unserved = {
  Counter:
    'A client used the key as a counter, as locks by INCR and the semaphores of Redisson do.',
  Edit: 'A client wrote the key with GETSET, APPEND or SETRANGE, which cannot wait for a turn.',
  Moved: 'A client put a value at the key with RENAME, COPY, MOVE or RESTORE.',
  OtherType: 'A client used the key as a list, a set or a stream, as some semaphores do.',
  Hash:
    "A client added a hash field beside another entry, as Redisson's multi-lock and read-write " +
    'lock do.',
  SortedSet:
    "A client kept holders in a sorted set, as Symfony's read lock and the semaphores of " +
    'redis-semaphore and DistributedLock do.',
  Fair: "A client used Redisson's fair lock, which keeps a queue of its own.",
  ReadWrite: 'A client used the read-write lock of Redisson or DistributedLock.',
  Semaphore: 'A client used a semaphore of Redisson or redis-semaphore under this name.',
  Majority: 'rueidislock voted without holding its first key. Bridge only rueidislock:0:NAME.',
  Channel: "A client took the lock by subscribing to a channel, as portalocker's RedisLock does.",
  OtherHolder: 'ShedLock tried to extend a lock that another host or library holds.',
} as const;

/** Symfony keeps an exclusive lock in a sorted set with the holder and this member. */
export const SYMFONY_MARK = '__write__';

export const redissonName = (prefix: string, key: ByteString): ByteString =>
  key.includes('{') ? `${prefix}:${key}` : `${prefix}:{${key}}`;

/** Prefixes of the keys that Redisson's scripts declare beside the lock's key. */
export const REDISSON_COMPANIONS = [
  { prefix: 'redisson_lock_queue', cause: Unserved.Fair },
  { prefix: 'redisson_sc', cause: Unserved.Semaphore },
] as const;

/** A second key in which a library keeps holders. The bridge's mirror does not block it. */
interface SideKey {
  /** The command that adds a holder. */
  readonly command: string;
  readonly cause: string;
  /** The key is one vote of a majority. The bridged key's holder may set it to its own value. */
  readonly isVote?: true;
  /** The side key that belongs to a bridged key. */
  of(bridged: ByteString): ByteString;
  /** The inverse of `of`. Empty if `key` is not such a side key. */
  locksOf(key: ByteString): readonly ByteString[];
}

const RUEIDIS_VOTE = /^rueidislock:[1-9]\d*:/;

export const SIDE_KEYS: readonly SideKey[] = [
  {
    command: 'zadd',
    cause: Unserved.Semaphore,
    of: (bridged) => `semaphore:${bridged.replace(/^mutex:/, '')}`,
    locksOf: (key) =>
      key.startsWith('semaphore:') ? [key.slice(10), `mutex:${key.slice(10)}`] : [],
  },
  {
    command: 'getset',
    cause: Unserved.Semaphore,
    of: (bridged) => `SEMAPHORE:${bridged}:EXISTS`,
    // Under a namespace, Ruby's redis-semaphore leaves its own prefix out.
    locksOf: (key) =>
      key.endsWith(':EXISTS') ? [key.slice(0, -7).replace(/^SEMAPHORE:/, '')] : [],
  },
  {
    command: 'sadd',
    cause: Unserved.ReadWrite,
    of: (bridged) => `${bridged.replace(/\.writer$/, '')}.readers`,
    locksOf: (key) =>
      key.endsWith('.readers') ? [key.slice(0, -8), `${key.slice(0, -8)}.writer`] : [],
  },
  {
    command: 'set',
    cause: Unserved.ReadWrite,
    of: (bridged) => `${bridged}.writer`,
    locksOf: (key) => (key.endsWith('.writer') ? [key.slice(0, -7)] : []),
  },
  {
    command: 'set',
    cause: Unserved.Majority,
    isVote: true,
    of: (bridged) => `rueidislock:1:${bridged.replace(/^rueidislock:\d+:/, '')}`,
    locksOf: (key) =>
      RUEIDIS_VOTE.test(key) ? [key, key.replace(RUEIDIS_VOTE, 'rueidislock:0:')] : [],
  },
];

/** Undefined if the value shows one holder: a string, a hash of one field or Symfony's lock. */
function shapeCause(value: RedisValue): string | undefined {
  if (value.kind === 'string') return undefined;
  const has = (name: ByteString): boolean =>
    value.elements?.some((one) => one.name === name) === true;
  if (value.kind === 'hash') {
    return sizeOf(value) === 1 ? undefined : has('mode') ? Unserved.ReadWrite : Unserved.Hash;
  }
  if (value.kind !== 'zset') return Unserved.OtherType;
  return sizeOf(value) === 2 && has(SYMFONY_MARK) ? undefined : Unserved.SortedSet;
}

/** A record from before the strict rules can be renewed and released, but gets no more holders. */
export function objectionTo(
  record: RedisRecord,
  before: RedisRecord | undefined,
): string | undefined {
  const [value, former] = [record.value, before?.token === record.token ? before.value : undefined];
  if (value.kind === 'string') return undefined;
  if (former !== undefined && former.kind !== 'string' && sizeOf(value) <= sizeOf(former)) {
    return undefined;
  }
  return shapeCause(value);
}

const isCounter = ({ value, deadline }: RedisRecord): boolean =>
  value.kind === 'string' && !value.claimed && deadline === 0 && /^-?\d{1,19}$/.test(value.text);

/** The keys and causes of the unserved claims that exist for the lock at one key. */
function claimsAt(
  reader: StateReader,
  keyspace: RedisKeyspace,
  bridged: ByteString,
): (readonly [key: ByteString, cause: string])[] {
  const record = reader.get(keyspace, bridged);
  const cause = record && (isCounter(record) ? Unserved.Counter : shapeCause(record.value));
  const others = [
    ...REDISSON_COMPANIONS.map(
      ({ prefix, cause }) => [redissonName(prefix, bridged), cause] as const,
    ),
    ...SIDE_KEYS.filter(
      (side) => !side.isVote && side.locksOf(side.of(bridged)).includes(bridged),
    ).map((side) => [side.of(bridged), side.cause] as const),
  ].filter(([key]) => reader.get(keyspace, key) !== undefined);
  return cause === undefined ? others : [[bridged, cause], ...others];
}

/** The keyspace is unordered. Under a bound pattern, the bridge's queues replace a full scan. */
function* keysUnder(
  reader: StateReader,
  keyspace: RedisKeyspace,
  prefix: ByteString,
): Iterable<ByteString> {
  if (lockPlaceAt(reader, keyspace, prefix) === undefined) {
    const keys: ByteString[] = [];
    reader.scan(keyspace, (key) => void (key.startsWith(prefix) && keys.push(key)));
    yield* keys.sort();
    return;
  }
  for (const name of queuedNames(reader)) {
    for (const { keyspace: id, location } of bridgedLock(reader, name)!.places) {
      if (id === keyspace.id && location.startsWith(prefix)) yield location;
    }
  }
}

export function unservedIn(keyspace: RedisKeyspace, place: string) {
  return (
    reader: StateReader,
    location: ByteString,
    isPattern: boolean,
    limit: number,
  ): UnservedClaim[] => {
    const claims: UnservedClaim[] = [];
    for (const bridged of isPattern ? keysUnder(reader, keyspace, location) : [location]) {
      const lock = lockPlaceAt(reader, keyspace, bridged)?.lock.name ?? bridged;
      for (const [key, cause] of claimsAt(reader, keyspace, bridged)) {
        claims.push({ lock, place, key, cause });
      }
      if (claims.length >= limit) break;
    }
    return claims.slice(0, limit);
  };
}
