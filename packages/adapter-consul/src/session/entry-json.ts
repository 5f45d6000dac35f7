import type { Pair } from '../state/keyspaces.ts';
import { jsonString } from '../wire/json.ts';

/** Written by hand, because the flags are a JSON number of 64 bits. */
export function entryJson([key, record]: Pair, withValue = true): string {
  const { value, flags, lockIndex, session } = record.value;
  const bytes = Buffer.from(value.buffer, value.byteOffset, withValue ? value.length : 0);
  const shown = bytes.length === 0 ? 'null' : `"${bytes.toString('base64')}"`;
  const holder = session === '' ? '' : `"Session":${jsonString(session)},`;
  return (
    `{"LockIndex":${lockIndex},"Key":${jsonString(key)},"Flags":${flags},"Value":${shown},` +
    `${holder}"CreateIndex":${record.createRevision},"ModifyIndex":${record.modRevision}}`
  );
}
