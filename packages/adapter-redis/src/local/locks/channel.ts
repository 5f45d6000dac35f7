import type { ByteString } from '@lockstep/model';
import { type ChangeEvent, isClosed, type StateReader } from '@lockstep/state-machine';
import { keyspaceOf } from '../../state/keyspaces.ts';
import type { RedisRecord } from '../../state/value.ts';
import { LOCK_CHANNELS, type PubSub } from '../pubsub.ts';

export function lockChannel(db: number, key: ByteString): ByteString {
  return `${LOCK_CHANNELS}${db}__:${key}`;
}

/** The message on a lock channel: `free`, `closed` or `held TOKEN OWNER`. */
export function lockState(
  reader: StateReader,
  db: number,
  key: ByteString,
  record: RedisRecord | undefined,
): ByteString {
  if (record === undefined) return 'free';
  if (isClosed(reader, keyspaceOf(db), key)) return 'closed';
  return `held ${record.token} ${holderOf(record)}`;
}

/** Empty for a collection without exactly one element. */
function holderOf({ value }: RedisRecord): ByteString {
  if (value.kind === 'string') return value.text;
  return value.elements?.length === 1 ? value.elements[0]!.name : '';
}

/** Publishes a change of holder or token on the key's lock channel. */
export function publishLock(
  pubsub: PubSub,
  db: number,
  event: ChangeEvent,
  reader: StateReader,
): void {
  const { key } = event;
  const record = event.record as RedisRecord | undefined;
  const previous = event.previous as RedisRecord | undefined;
  // Passing a lock to a waiter frees it first. Report only the state after the transaction.
  if (reader.get(keyspaceOf(db), key) !== record) return;
  const isSame =
    record?.token === previous?.token &&
    (record && holderOf(record)) === (previous && holderOf(previous));
  if (isSame) return;
  const news = lockState(reader, db, key, record);
  pubsub.about(db, (channels, number, accepts) =>
    channels.publishLock(key, lockChannel(number, key), news, accepts),
  );
}

/** FLUSHDB, FLUSHALL: every lock of a database is free. */
export function publishFlushed(pubsub: PubSub, db: number): void {
  pubsub.about(db, (channels, number, accepts) => {
    const prefix = lockChannel(number, '');
    for (const channel of channels.lockChannelsFrom(prefix)) {
      channels.publishLock(channel.slice(prefix.length), channel, 'free', accepts);
    }
  });
}
