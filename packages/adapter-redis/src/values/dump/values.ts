import { type ByteString, distinctNames, FEATURE_LEVEL } from '@lockstep/model';
import type { Element, StringValue } from '../../state/value.ts';
import { parseFloatStrict } from '../../wire/float.ts';
import type { NamedKind } from '../members.ts';
import { readIntset, readListpack, readZiplist } from './packed-lists.ts';
import {
  encodeLength,
  encodeString,
  littleEndian,
  type PayloadReader,
  wellFormed,
} from './payload.ts';
import { type DumpedStream, encodeStream, readStream } from './streams.ts';

/** A value with all its elements, independent of the store. */
export type Dumped =
  | StringValue
  | { readonly kind: 'list'; readonly items: readonly ByteString[] }
  | { readonly kind: NamedKind; readonly elements: readonly Element[] }
  | DumpedStream;

/** The RDB types that we write: the simplest for each kind. */
const TYPES = { string: 0, list: 1, set: 2, hash: 4, zset: 5, stream: 19 } as const;

const double = new DataView(new ArrayBuffer(8));

/** The body of a payload. */
export function encodeValue(value: Dumped): ByteString {
  const type = String.fromCharCode(TYPES[value.kind]);
  if (value.kind === 'string') return type + encodeString(value.text);
  if (value.kind === 'stream') return type + encodeStream(value);
  const parts =
    value.kind === 'list' ? value.items.map(encodeString) : value.elements.map(encodeElement);
  return type + encodeLength(parts.length) + parts.join('');
}

function encodeElement({ name, value }: Element): ByteString {
  const head = encodeString(name);
  if (typeof value === 'string') return head + encodeString(value);
  if (typeof value !== 'number') return head;
  double.setFloat64(0, value);
  return head + littleEndian(double.getInt32(4), 4) + littleEndian(double.getInt32(0), 4);
}

function readScore(reader: PayloadReader): number {
  double.setUint32(4, reader.unsigned(4));
  double.setUint32(0, reader.unsigned(4));
  return double.getFloat64(0);
}

function list(items: readonly ByteString[]): Dumped {
  wellFormed(items.length > 0);
  return { kind: 'list', items };
}

function named(kind: NamedKind, elements: readonly Element[]): Dumped {
  wellFormed(elements.length > 0 && !elements.some(({ value }) => Number.isNaN(value)));
  wellFormed(distinctNames(elements.map(({ name }) => name)).length === elements.length);
  return { kind, elements };
}

function set(names: readonly ByteString[]): Dumped {
  const elements = names.map((name) => ({ name, value: null }));
  return named('set', elements);
}

/** Names and values alternate. */
function paired(kind: 'hash' | 'zset', items: readonly ByteString[]): Dumped {
  wellFormed(items.length % 2 === 0);
  const elements = Array.from({ length: items.length / 2 }, (_, i) => {
    const text = items[2 * i + 1]!;
    const value = kind === 'hash' ? text : (parseFloatStrict(text) ?? Number.NaN);
    return { name: items[2 * i]!, value };
  });
  return named(kind, elements);
}

/** A node is one long item or a listpack. */
function readListNode(reader: PayloadReader): ByteString[] {
  const container = reader.length();
  wellFormed(container === 1 || container === 2);
  return container === 1 ? [reader.string()] : readListpack(reader);
}

const strings = (reader: PayloadReader) => reader.several(() => reader.string());
const scored = (reader: PayloadReader) =>
  reader.several(() => ({ name: reader.string(), value: readScore(reader) }));

/** By RDB type: all that Redis 4.0 and later write for our kinds, except expiring hash fields. */
const READERS: Readonly<Record<number, (reader: PayloadReader, level: number) => Dumped>> = {
  0: (reader) => ({ kind: 'string', text: reader.string() }),
  1: (reader) => list(strings(reader)),
  2: (reader) => set(strings(reader)),
  4: (reader) => paired('hash', reader.several(() => [reader.string(), reader.string()]).flat()),
  5: (reader) => named('zset', scored(reader)),
  11: (reader) => set(readIntset(reader)),
  12: (reader) => paired('zset', readZiplist(reader)),
  13: (reader) => paired('hash', readZiplist(reader)),
  14: (reader) => list(reader.several(() => readZiplist(reader)).flat()),
  15: (reader, level) => readStream(reader, 5, level),
  16: (reader) => paired('hash', readListpack(reader)),
  17: (reader) => paired('zset', readListpack(reader)),
  18: (reader) => list(reader.several(() => readListNode(reader)).flat()),
  19: (reader, level) => readStream(reader, 7, level),
  20: (reader) => set(readListpack(reader)),
  21: (reader, level) => readStream(reader, 7, level),
  26: (reader, level) => readStream(reader, 8, level),
  27: (reader, level) => readStream(reader, 8, level),
};

/** Throws CommandError unless the body is one value that the store can hold. */
export function readValue(reader: PayloadReader, level: number = FEATURE_LEVEL): Dumped {
  const value = READERS[reader.byte()]?.(reader, level);
  wellFormed(value !== undefined && reader.isAtEnd);
  return value;
}
