import { type ByteString, NO_LEASE } from '@lockstep/model';
import type { KeyPlace } from '@lockstep/state-machine';
import { BRIDGE_POLLERS_MAX, spotAtKey } from '@lockstep/state-machine';
import { redisAddress } from './bridge-address.ts';
import { dropElements } from './collections.ts';
import type { Execution } from './command.ts';
import { DATABASES } from './keyspace-numbers.ts';
import { keyspaceOf } from './keyspaces.ts';
import { DOOR, type MessageEvent } from './notification.ts';
import { type RedisValue, stringValue } from './value.ts';

/** The owner of a bridged lock, whether a library keeps it in a string or, as Redisson, a hash. */
export function bridgedOwner(value: RedisValue): ByteString {
  return value.kind === 'string' ? value.text : (value.elements?.[0]?.name ?? '');
}

/** Libraries keep a lock in a string or a hash. On a bridged key, each may look at the other's. */
export function bridgedValue({ reader, db }: Execution, key: ByteString): RedisValue | undefined {
  const keyspace = keyspaceOf(db);
  return spotAtKey(reader, keyspace, key) && reader.get(keyspace, key)?.value;
}

/** Where Redisson's waiters listen for a release. */
const redissonChannel = (key: ByteString): ByteString =>
  `redisson_lock__channel:${key.includes('{') ? key : `{${key}}`}`;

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

function placeOf(db: number): KeyPlace {
  const keyspace = keyspaceOf(db);
  return {
    name: db === 0 ? 'redis' : `redis/${db}`,
    form: 'key',
    keyspace,
    ...redisAddress(db),
    isLocation: () => true,
    ownerOf: (reader, key) => bridgedOwner(reader.get(keyspace, key)!.value),
    putMirror(tx, key, owner, deadline = 0) {
      tx.put(keyspace, key, stringValue(`bridge ${owner}`), { lease: NO_LEASE, deadline });
    },
    remove(tx, key) {
      const removed = tx.delete(keyspace, key);
      if (removed !== undefined) dropElements(tx, db, removed.value);
      return true;
    },
    turnBegins(tx, key, deadline, hasClaimant) {
      const channel = redissonChannel(key);
      tx.emit(DOOR, {
        kind: 'message',
        channel,
        message: '0',
        sharded: false,
      } satisfies MessageEvent);
      const signal = signalList(key);
      if (signal === undefined || spotAtKey(tx, keyspace, signal)) return;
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
