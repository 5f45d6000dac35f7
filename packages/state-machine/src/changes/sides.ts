// A key before and after a transaction, as the state and the journal store it.
import {
  BinaryReader,
  BinaryWriter,
  type ByteString,
  EMPTY_BYTES,
  fromByteString,
  toByteString,
} from '@lockstep/model';
import type { Setting } from '../contract/setting.ts';

const VALUE_BYTES_MAX = 1024 * 1024;
const EXISTS = 1;
const HAS_VALUE = 2;
const IS_LEASED = 4;
const HAS_COUNTER = 8;

export type Side = Pick<Setting, 'value' | 'form' | 'access' | 'counter' | 'isLeased'> | undefined;
export type Sides = readonly [before: Side, after: Side];

export function encodeSides(sides: readonly Side[]): ByteString {
  const writer = new BinaryWriter(256);
  for (const side of sides) {
    if (side === undefined) {
      writer.u8(0);
      continue;
    }
    const { value, form, access, counter, isLeased } = side;
    const isKept = value !== undefined && value.length <= VALUE_BYTES_MAX && !isLeased;
    const flags = (isKept ? HAS_VALUE : 0) | (isLeased ? IS_LEASED : 0);
    writer.u8(EXISTS | flags | (counter ? HAS_COUNTER : 0)).byteString(form);
    writer.bytes(access ?? EMPTY_BYTES);
    if (isKept) writer.bytes(value);
    if (counter) writer.varint(counter);
  }
  return toByteString(writer.take());
}

export function decodeSides(encoded: ByteString): Sides {
  const reader = new BinaryReader(fromByteString(encoded));
  function side(): Side {
    const flags = reader.u8();
    if (flags === 0) return undefined;
    const [form, access] = [reader.byteString(), reader.bytes()];
    const value = flags & HAS_VALUE ? reader.bytes() : undefined;
    const counter = flags & HAS_COUNTER ? reader.varint() : 0;
    return { value, form, access, counter, isLeased: (flags & IS_LEASED) !== 0 };
  }
  return [side(), side()];
}

export const withoutValues = (encoded: ByteString): ByteString =>
  encodeSides(decodeSides(encoded).map((side) => side && { ...side, value: undefined }));
