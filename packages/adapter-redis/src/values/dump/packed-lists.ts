import type { ByteString } from '@lockstep/model';
import { ByteCursor, littleEndian, type PayloadReader, wellFormed } from './payload.ts';

/** Redis packs short sequences of strings and integers into one string, and dumps that as is. */

const END = 0xff;
/** Marks a count that does not fit in 16 bits. */
const UNCOUNTED = 0xffff;

/** Layout: size, `skipped` bytes, count, items, end marker. */
function readPacked(
  reader: PayloadReader,
  skipped: number,
  item: (cursor: ByteCursor, first: number) => ByteString,
): ByteString[] {
  const cursor = new ByteCursor(reader.string());
  const size = cursor.unsigned(4);
  cursor.take(skipped);
  const count = cursor.unsigned(2);
  const items: ByteString[] = [];
  for (let first = cursor.byte(); first !== END; first = cursor.byte()) {
    reader.count();
    items.push(item(cursor, first));
  }
  wellFormed(cursor.isAtEnd && cursor.at === size);
  wellFormed(count === items.length || count === UNCOUNTED);
  return items;
}

/** The format of Redis 7 and later, and of all streams. */
export function readListpack(reader: PayloadReader): ByteString[] {
  return readPacked(reader, 0, (cursor, first) => {
    const start = cursor.at - 1;
    const item = listpackItem(cursor, first);
    // Where the length changes width, Redis releases differ in whether it has a leading zero.
    const back = backLength(cursor.at - start);
    const lead = cursor.byte();
    cursor.take(lead === 0 ? back.length : back.length - 1);
    return item;
  });
}

function listpackItem(cursor: ByteCursor, first: number): ByteString {
  if (first < 0x80) return String(first);
  if (first < 0xc0) return cursor.copy(first & 0x3f);
  if (first < 0xe0) return String((((first << 8) | cursor.byte()) << 19) >> 19);
  if (first < 0xf0) return cursor.copy(((first & 0x0f) << 8) | cursor.byte());
  if (first === 0xf0) return cursor.copy(cursor.unsigned(4));
  wellFormed(first <= 0xf4);
  return cursor.signed(first === 0xf4 ? 8 : first - 0xef);
}

/** An item's size, repeated after it at seven bits per byte, for backward traversal. */
function backLength(size: number, hasLeadingZero = false): ByteString {
  let bytes = '';
  let rest = size;
  for (; rest > (hasLeadingZero ? 0 : 0x7f); rest >>= 7) {
    bytes = String.fromCharCode(0x80 | (rest & 0x7f)) + bytes;
  }
  return String.fromCharCode(rest) + bytes;
}

/** Sizes that Redis 7.0 encodes with one byte more than necessary. */
const BORDERS = [0x3fff, 0x1f_ffff];

/** Numbers must be non-negative and fit in 31 bits. */
export function encodeListpack(items: readonly (ByteString | number)[]): ByteString {
  const body = items
    .map(encodeItem)
    .map((bytes) => bytes + backLength(bytes.length, BORDERS.includes(bytes.length)))
    .join('');
  const count = littleEndian(Math.min(items.length, UNCOUNTED), 2);
  return `${littleEndian(body.length + 7, 4)}${count}${body}\xff`;
}

function encodeItem(item: ByteString | number): ByteString {
  if (typeof item === 'number') {
    return item < 0x80 ? String.fromCharCode(item) : `\xf3${littleEndian(item, 4)}`;
  }
  const { length } = item;
  if (length < 0x40) return String.fromCharCode(0x80 | length) + item;
  if (length < 0x1000) return String.fromCharCode(0xe0 | (length >> 8), length & 0xff) + item;
  return `\xf0${littleEndian(length, 4)}${item}`;
}

/** The size of a ziplist integer, by its encoding byte. */
const INTEGER_BYTES = new Map([
  [0xfe, 1],
  [0xc0, 2],
  [0xf0, 3],
  [0xd0, 4],
  [0xe0, 8],
]);

/** The format before Redis 7: each item starts with the size of the previous one. */
export function readZiplist(reader: PayloadReader): ByteString[] {
  return readPacked(reader, 4, (cursor, before) => {
    if (before === 0xfe) cursor.take(4);
    const mark = cursor.byte();
    if (mark < 0x40) return cursor.copy(mark);
    if (mark < 0x80) return cursor.copy(((mark & 0x3f) << 8) | cursor.byte());
    if (mark < 0xc0) return cursor.copy(Number(cursor.bigEndian(4)));
    if (mark > 0xf0 && mark < 0xfe) return String(mark - 0xf1);
    const size = INTEGER_BYTES.get(mark);
    wellFormed(size !== undefined);
    return cursor.signed(size);
  });
}

/** A set of integers of one width. */
export function readIntset(reader: PayloadReader): ByteString[] {
  const cursor = new ByteCursor(reader.string());
  const size = cursor.unsigned(4);
  wellFormed(size === 2 || size === 4 || size === 8);
  const items: ByteString[] = [];
  for (let left = cursor.unsigned(4); left > 0; left--) {
    reader.count();
    items.push(cursor.signed(size));
  }
  wellFormed(cursor.isAtEnd);
  return items;
}
