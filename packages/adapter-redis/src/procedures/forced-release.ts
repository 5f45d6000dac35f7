import type { ByteString } from '@lockstep/model';
import { forcedReleaseProcedure, type Transaction } from '@lockstep/state-machine';
import { dropElements, elementValue } from '../state/collections.ts';
import { numberKey } from '../state/element-index.ts';
import { redisKeyspaces } from '../state/keyspaces.ts';
import { FORCED_RELEASE } from '../state/locks/recognize.ts';
import { redissonName } from '../state/locks/unserved-claims.ts';
import { type MessageEvent, notifyKeyspace, REDIS_PROTOCOL } from '../state/notification.ts';
import type { Collection } from '../state/value.ts';

/** Deletes a lock. A holder's `key` is one byte for the database, then the Redis key. */
export const forcedRelease = forcedReleaseProcedure(
  FORCED_RELEASE,
  'redis.forcedRelease',
  (tx, holder) => {
    const [db, key] = [holder.key.charCodeAt(0), holder.key.slice(1)];
    const keyspace = redisKeyspaces[db];
    const record = keyspace && tx.get(keyspace, key);
    if (keyspace === undefined || record?.token !== holder.token) return false;
    dropElements(tx, db, record.value);
    tx.delete(keyspace, key);
    notifyKeyspace(tx, db, 'g', 'del', key);
    if (record.value.kind === 'hash') wakeRedisson(tx, db, key, record.value);
    return true;
  },
);

/** Redisson's waiters sleep until the message that its own unlock scripts publish. */
function wakeRedisson(tx: Transaction, db: number, key: ByteString, lock: Collection): void {
  const publish = (channel: ByteString, message: ByteString): void => {
    for (const sharded of [false, true]) {
      tx.emit(REDIS_PROTOCOL, {
        kind: 'message',
        channel,
        message,
        sharded,
        about: db,
      } satisfies MessageEvent);
    }
  };
  const mode = lock.elements?.find(({ name }) => name === 'mode')?.value;
  if (mode !== undefined) {
    // 0 wakes one waiter, 1 wakes all readers.
    publish(redissonName('redisson_rwlock', key), mode === 'write' ? '1' : '0');
    return;
  }
  const channel = redissonName('redisson_lock__channel', key);
  publish(channel, '0');
  // Each waiter of a fair lock has a channel of its own.
  const queue = tx.get(redisKeyspaces[db]!, redissonName('redisson_lock_queue', key))?.value;
  if (queue?.kind !== 'list') return;
  const next =
    queue.elements === undefined
      ? elementValue(tx, db, queue, numberKey(queue.first))
      : queue.elements[0]?.value;
  publish(`${channel}:${next}`, '0');
}
