// A change as records of the journal. It is described in docs/internals/formats.md.

import {
  type Journal,
  type JournalRecord,
  Kind,
  TEXT_LENGTH_MAX,
} from '@lockstep/journal/internal';
import {
  BinaryReader,
  BinaryWriter,
  type ByteString,
  EMPTY_BYTES,
  toByteString,
} from '@lockstep/model';
import type { KeyStore, Setting } from '@lockstep/replica';
import { bytesOf } from '../keys/json-bytes.ts';
import { spaceOf } from '../tenants/tenant-scope.ts';
import type { SettingValue } from './api.ts';

/** The `details` of a change. `client` is in the same place as in a grant. */
export const CHANGE = { length: 0, reason: 1, client: 2, sides: 3 } as const;
/** The key of a flush or of too large a transaction. In place of sides, it has the keys' prefix. */
export const ALL_KEYS = '';

/** Shorter than the part of a long key that the journal keeps. */
export const PREFIX_BYTES_MAX = 1024;

const VALUE_BYTES_MAX = 1024 * 1024;
const EXISTS = 1;
const HAS_VALUE = 2;
const IS_LEASED = 4;

export type Side = Pick<Setting, 'value' | 'form' | 'access' | 'isLeased'> | undefined;
export type Sides = readonly [before: Side, after: Side];

/** In a tree, `/a/` includes the node `/a`, whose access rules protect the others. */
export const isUnder = (store: KeyStore, prefix: ByteString, key: ByteString): boolean =>
  key.startsWith(prefix) || (spaceOf(store)?.isTree === true && prefix === `${key}/`);

export function encodeSides(sides: Sides): ByteString {
  const writer = new BinaryWriter(256);
  for (const side of sides) {
    if (side === undefined) {
      writer.u8(0);
      continue;
    }
    const { value, form, access, isLeased } = side;
    const isKept = value !== undefined && value.length <= VALUE_BYTES_MAX && !isLeased;
    writer.u8(EXISTS | (isKept ? HAS_VALUE : 0) | (isLeased ? IS_LEASED : 0)).byteString(form);
    writer.bytes(access ?? EMPTY_BYTES);
    if (isKept) writer.bytes(value);
  }
  return toByteString(writer.take());
}

export function decodeSides(base64: string): Sides {
  const reader = new BinaryReader(Buffer.from(base64, 'base64'));
  function side(): Side {
    const flags = reader.u8();
    if (flags === 0) return undefined;
    const [form, access] = [reader.byteString(), reader.bytes()];
    const value = flags & HAS_VALUE ? reader.bytes() : undefined;
    return { value, form, access, isLeased: (flags & IS_LEASED) !== 0 };
  }
  return [side(), side()];
}

/** Searches read backwards, so the end of `sides` is written first. */
export function appendChange(
  journal: Journal,
  head: JournalRecord,
  sides: ByteString,
  reason: string,
  client: ByteString,
): void {
  const text = (at: number): string =>
    sides.slice(at * TEXT_LENGTH_MAX, (at + 1) * TEXT_LENGTH_MAX);
  const parts = Math.ceil((sides.length / TEXT_LENGTH_MAX - 1) / 4);
  for (let part = parts - 1; part >= 0; part--) {
    const details = [1, 2, 3, 4].map((at) => text(4 * part + at));
    journal.append({
      ...head,
      kind: Kind.ChangePart,
      token: (4 * part + 1) * TEXT_LENGTH_MAX,
      details,
    });
  }
  journal.append({ ...head, details: [String(sides.length), reason, client, text(0)] });
}

const shown = ({ value, form, isLeased }: NonNullable<Side>): SettingValue => ({
  ...(value && { value: bytesOf(value) }),
  ...(form && { form }),
  ...(isLeased && { leased: true }),
});

export const shownSides = ([before, after]: Sides): {
  before?: SettingValue;
  after?: SettingValue;
} => ({
  ...(before && { before: shown(before) }),
  ...(after && { after: shown(after) }),
});
