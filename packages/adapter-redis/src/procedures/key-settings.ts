// Strings and small hashes can be restored. Of other types, only the fact of a change is recorded.

import { BinaryWriter, type ByteString, fromByteString, toByteString } from '@lockstep/model';
import type { Settings, SettingWrite } from '@lockstep/replica';
import { lockPlaceAt } from '@lockstep/state-machine';
import { MEMBER } from '../acl/user-table.ts';
import { keyspaceOf } from '../state/keyspaces.ts';
import { hasLockPrefix } from '../state/locks/value-use.ts';
import type { RedisValue } from '../state/value.ts';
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

export const settingsOf = (db: number): Settings => ({
  read(get, key, state) {
    const record = get(key);
    if (record === undefined) return undefined;
    const value = record.value as RedisValue;
    const form = value.kind !== 'string' ? value.kind : value.claimed ? CLAIMED : '';
    const isLeased =
      record.lease !== 0 ||
      record.deadline !== 0 ||
      (form === CLAIMED && hasLockPrefix(state, key)) ||
      lockPlaceAt(state, keyspaceOf(db), key) !== undefined;
    return {
      value: isLeased ? undefined : bytesOf(value),
      form,
      isLeased,
      modRevision: record.modRevision,
    };
  },
  encode: (writes) =>
    encodeTransaction(new BinaryWriter(256), MEMBER, {
      client: undefined,
      watched: writes.map(({ key, ifRevision: revision }) => ({ db, key, revision })),
      commands: writes.flatMap(commandsOf).map((argv) => ({ db, argv })),
    }),
});
