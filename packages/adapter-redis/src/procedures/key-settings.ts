// Strings and small hashes can be restored. Of other types, only the fact of a change is recorded.
import { BinaryWriter, type ByteString, fromByteString, toByteString } from '@lockstep/model';
import type { Settings, SettingWrite } from '@lockstep/replica';
import { MEMBER } from '../acl/user-table.ts';
import type { RedisValue } from '../state/value.ts';
import { encodeTransaction } from './encoding.ts';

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
  const fields = text.split('\n').flatMap((line): ByteString[] => JSON.parse(line));
  return [
    ['DEL', key],
    ['HSET', key, ...fields],
  ];
}

export const settingsOf = (db: number): Settings => ({
  read(get, key) {
    const record = get(key);
    if (record === undefined) return undefined;
    const value = record.value as RedisValue;
    const isLeased = record.lease !== 0 || record.deadline !== 0;
    return {
      value: isLeased ? undefined : bytesOf(value),
      form: value.kind === 'string' ? '' : value.kind,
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
