import { type ByteString, NO_LEASE, SINCE } from '@lockstep/model';
import type { KeyPlace, StateReader, Transaction } from '@lockstep/state-machine';
import { BRIDGE_POLLERS_MAX, closeLock, JOINT_TTL_MS, lockPlaceAt } from '@lockstep/state-machine';
import { dropElements } from '../collections.ts';
import type { Execution } from '../command.ts';
import { isForwarding } from '../forwarding.ts';
import { DATABASES } from '../keyspace-numbers.ts';
import { keyspaceOf, lockQueueMax } from '../keyspaces.ts';
import { delayOf, lockDelay } from '../lock-delay.ts';
import { encodeLockDetails } from '../lock-session.ts';
import { type MessageEvent, type QueuedEvent, REDIS_PROTOCOL } from '../notification.ts';
import { type SubscriptionKind, subscriptionsOf } from '../subscription-table.ts';
import { type RedisValue, stringValue } from '../value.ts';
import { redisAddress } from './bridge-address.ts';
import { objectionTo, redissonName, SYMFONY_MARK, unservedIn } from './unserved-claims.ts';

/** The owner of a bridged lock: a string's text, or the first field of Redisson's hash. */
export function bridgedOwner(value: RedisValue): ByteString {
  return value.kind === 'string' ? value.text : (value.elements?.[0]?.name ?? '');
}

/** Like `bridgedOwner`. From SINCE.strictBridges on, it also reads Symfony's sorted set. */
export function shownOwner({ featureLevel }: StateReader, value: RedisValue): ByteString {
  if (value.kind !== 'zset' || featureLevel < SINCE.strictBridges) return bridgedOwner(value);
  return value.elements?.find(({ name }) => name !== SYMFONY_MARK)?.name ?? '';
}

/** The holder of a bridged collection, for a library that expects a string at the key. */
export function ownerAsText(execution: Execution, key: ByteString): ByteString | undefined {
  if (execution.reader.featureLevel < SINCE.strictBridges) return undefined;
  const value = bridgedValue(execution, key);
  return value && value.kind !== 'string' ? shownOwner(execution.reader, value) : undefined;
}

/** The value at a bridged key. A library that expects a string may find a hash, and vice versa. */
export function bridgedValue({ reader, db }: Execution, key: ByteString): RedisValue | undefined {
  const keyspace = keyspaceOf(db);
  return lockPlaceAt(reader, keyspace, key) && reader.get(keyspace, key)?.value;
}

/** The channel on which Redisson's waiters expect a release. */
const redissonChannel = (key: ByteString): ByteString =>
  redissonName('redisson_lock__channel', key);

function publish(tx: Transaction, db: number, channel: ByteString, message: ByteString): void {
  tx.emit(REDIS_PROTOCOL, {
    kind: 'message',
    channel,
    message,
    sharded: false,
    about: db,
  } satisfies MessageEvent);
}

const isSubscribed = (
  reader: StateReader,
  db: number,
  kind: SubscriptionKind,
  name: ByteString,
): boolean =>
  [...subscriptionsOf(reader).values()].some(
    (member) => member.counts[kind].has(name) || member.countsIn(db)[kind].has(name),
  );

/** Bounds the search for the end of a Spring Integration registry's name. */
const REGISTRY_COLONS_MAX = 8;

/** Spring Integration's waiters for `REGISTRY:NAME` expect that key on their registry's channel. */
function wakeSpring(tx: Transaction, db: number, key: ByteString): void {
  let colon = key.indexOf(':');
  for (let left = REGISTRY_COLONS_MAX; colon >= 0 && left >= 0; left--) {
    const channel = `${key.slice(0, colon)}-channel`;
    if (isSubscribed(tx, db, 'channel', channel)) publish(tx, db, channel, key);
    if (isSubscribed(tx, db, 'pattern', `${channel}:*`))
      publish(tx, db, channel + key.slice(colon), key);
    colon = key.indexOf(':', colon + 1);
  }
}

/** python-redis-lock keeps the lock NAME at `lock:NAME`, and its waiters block on this list. */
const signalList = (key: ByteString): ByteString | undefined =>
  key.startsWith('lock:') ? key.replace('lock:', 'lock-signal:') : undefined;

const SIGNAL = { name: '', value: '1' };

/** Each signal wakes one waiter. */
function signals(count: number): RedisValue {
  const length = Math.min(Math.max(count, 1), BRIDGE_POLLERS_MAX);
  return { kind: 'list', elements: Array.from({ length }, () => SIGNAL) };
}

const isOneSignal = (value: RedisValue): boolean =>
  value.kind === 'list' && value.elements?.length === 1 && value.elements[0]!.value === '1';

export const placeName = (db: number): string => (db === 0 ? 'redis' : `redis/${db}`);

const FORWARDED =
  'the Redis port forwards to another server, whose locks this cluster cannot see; cut over first';

function placeOf(db: number): KeyPlace {
  const keyspace = keyspaceOf(db);
  return {
    name: placeName(db),
    form: 'key',
    keyspace,
    ...redisAddress(db),
    isLocation: () => true,
    closedBecause: (reader) => (isForwarding(reader) ? FORWARDED : undefined),
    ownerOf: (reader, key) => shownOwner(reader, reader.get(keyspace, key)!.value),
    objection: objectionTo,
    joint: {
      database: db,
      isData: (reader, key, { value, deadline, lease }) =>
        // RENAME and SWAPDB can leave a copy of a joint hold's key, with its deadline.
        (deadline === 0 || deadline - reader.time > JOINT_TTL_MS / 2) &&
        lease === NO_LEASE &&
        !keyspace.lock!.isClaimed!(value as RedisValue) &&
        reader.lockNote(keyspace, key) === undefined,
      metaOf: (meta) => encodeLockDetails({ meta, client: undefined }),
      queueMax: (reader) => reader.option(lockQueueMax),
      queued: (tx, key, owner) =>
        tx.emit(REDIS_PROTOCOL, { kind: 'queued', db, key, owner } satisfies QueuedEvent),
    },
    unserved: unservedIn(keyspace, placeName(db)),
    isAwaited(reader, key) {
      const signal = signalList(key);
      if (signal !== undefined && reader.waiterCount(keyspace, signal) > 0) return true;
      return isSubscribed(reader, db, 'channel', redissonChannel(key));
    },
    delays: {
      ruleMs: (reader, key) => delayOf(reader.option(lockDelay), key),
      close: (tx, key, delayMs) => void closeLock(tx, keyspace, key, stringValue(''), delayMs),
    },
    putMirror(tx, key, owner, deadline = 0) {
      tx.put(keyspace, key, stringValue(`bridge ${owner}`), { lease: NO_LEASE, deadline });
    },
    remove(tx, key) {
      const removed = tx.delete(keyspace, key);
      if (removed !== undefined) dropElements(tx, db, removed.value);
      return true;
    },
    turnBegins(tx, key, deadline, hasClaimant) {
      publish(tx, db, redissonChannel(key), '0');
      wakeSpring(tx, db, key);
      const signal = signalList(key);
      if (signal === undefined || lockPlaceAt(tx, keyspace, signal)) return;
      const count = hasClaimant ? tx.waiterCount(keyspace, signal) : 1;
      const present = tx.get(keyspace, signal)?.value;
      // The library's own release leaves one signal.
      if (present !== undefined && (count < 2 || !isOneSignal(present))) return;
      tx.put(keyspace, signal, signals(count), { lease: NO_LEASE, deadline });
    },
  };
}

export const redisPlaces: readonly KeyPlace[] = Array.from({ length: DATABASES }, (_, db) =>
  placeOf(db),
);
