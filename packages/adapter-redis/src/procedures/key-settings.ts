// Strings and small hashes can be restored. Of other types, only the fact of a change is recorded.

import { BinaryWriter, type ByteString, fromByteString, toByteString } from '@lockstep/model';
import type { Settings, SettingWrite } from '@lockstep/replica';
import type { SettingReader } from '@lockstep/state-machine';
import { lockPlaceAt } from '@lockstep/state-machine';
import { MEMBER } from '../acl/user-table.ts';
import { DATABASES } from '../state/keyspace-numbers.ts';
import { keyspaceOf } from '../state/keyspaces.ts';
import { hasLockPrefix } from '../state/locks/value-use.ts';
import type { RedisKeyspace, RedisValue } from '../state/value.ts';
import { encodeTransaction } from './encoding.ts';

/** Programs also write their defaults that way. */
const CLAIMED = 'set with NX: it may be a lock';

/** A hash has a line for each field: a JSON array of name and value, one character to a byte. */
function bytesOf(value: RedisValue): Uint8Array | undefined {
  if (value.kind === 'string') return fromByteString(value.text);
  if (value.kind !== 'hash' || value.elements === undefined) return undefined;
  return fromByteString(
    value.elements.map((one) => JSON.stringify([one.name, one.value])).join('\n'),
  );
}

function commandsOf({ key, value, form }: SettingWrite): ByteString[][] {
  if (value === undefined) return [['DEL', key]];
  const text = toByteString(value);
  if (form === '') return [['SET', key, text]];
  if (form === CLAIMED)
    return [
      ['DEL', key],
      ['SETNX', key, text],
    ];
  const fields = text.split('\n').flatMap((line): ByteString[] => JSON.parse(line));
  return [
    ['DEL', key],
    ['HSET', key, ...fields],
  ];
}

const readerOf = (keyspace: RedisKeyspace): SettingReader => ({
  read(get, key, state) {
    const record = get(key);
    if (record === undefined) return undefined;
    const value = record.value as RedisValue;
    const form = value.kind !== 'string' ? value.kind : value.claimed ? CLAIMED : '';
    const isLock =
      record.lease !== 0 ||
      (form === CLAIMED && hasLockPrefix(state, key)) ||
      lockPlaceAt(state, keyspace, key) !== undefined;
    const isLeased = isLock || record.deadline !== 0;
    const mayBeLock = isLock || form === CLAIMED || state.lockNote(keyspace, key) !== undefined;
    return {
      value: isLeased ? undefined : bytesOf(value),
      form,
      isLeased,
      createRevision: mayBeLock ? undefined : record.createRevision,
      modRevision: record.modRevision,
    };
  },
});

export const settingReaders: ReadonlyMap<RedisKeyspace, SettingReader> = new Map(
  Array.from({ length: DATABASES }, (_, db) => [keyspaceOf(db), readerOf(keyspaceOf(db))]),
);

/** The classic recipe stores its deadline, and takes an expired lock over with GETSET. */
const DEADLINE = /^\d{10,}(\.\d+)?$/;

/** A default that was set with NX and then overwritten is a setting. A lock would be deleted. */
const lockDoubt: NonNullable<Settings['lockDoubt']> = (old, present) => {
  if (present?.form === CLAIMED) return 'it was set with NX, and may be a lock that is held';
  if (old?.form !== CLAIMED) return undefined;
  const isLock =
    present === undefined || DEADLINE.test(toByteString(old.value ?? new Uint8Array()));
  return isLock ? 'it had been set with NX, and may be a lock whose holder has gone' : undefined;
};

export const settingsOf = (db: number): Settings => ({
  ...readerOf(keyspaceOf(db)),
  lockDoubt,
  encode(writes) {
    const commands = writes.flatMap(commandsOf);
    return encodeTransaction(new BinaryWriter(256), MEMBER, {
      client: undefined,
      watched: writes.map(({ key, ifRevision: revision }) => ({ db, key, revision })),
      commands: commands.map((argv) => ({ db, argv })),
    });
  },
});
