import type { ByteString } from '@lockstep/model';
import { CommandError } from '../wire/errors.ts';

/**
 * A stream entry's ID: milliseconds, then a sequence number, each as 64 unsigned big-endian bits.
 * The 16 bytes sort in ID order, and are incremented and decremented as one number.
 */
export type StreamId = ByteString;

export const ID_BYTES = 16;
/** `0-0`, which no entry has. */
export const LOWEST_ID: StreamId = '\0'.repeat(ID_BYTES);
export const HIGHEST_ID: StreamId = '\xff'.repeat(ID_BYTES);

const HALF_BYTES = 8;
const HALF_MAX = 2n ** 64n - 1n;
/** A longer text is never a valid ID. */
const TEXT_MAX = 127;
const INVALID = 'ERR Invalid stream ID specified as stream command argument';

export function makeId(ms: bigint, sequence: bigint): StreamId {
  return half(ms) + half(sequence);
}

function half(value: bigint): ByteString {
  const high = Number(value >> 32n);
  const low = Number(value & 0xffff_ffffn);
  return quarter(high) + quarter(low);
}

const quarter = (value: number): ByteString =>
  String.fromCharCode(value >>> 24, (value >>> 16) & 0xff, (value >>> 8) & 0xff, value & 0xff);

/** `1795973219813-0`. */
export function idText(id: StreamId): ByteString {
  return `${halfText(id, 0)}-${halfText(id, HALF_BYTES)}`;
}

function halfText(id: StreamId, at: number): string {
  const [high, low] = [uint32(id, at), uint32(id, at + 4)];
  const value = high * 2 ** 32 + low;
  return Number.isSafeInteger(value) ? String(value) : `${(BigInt(high) << 32n) + BigInt(low)}`;
}

function uint32(id: StreamId, at: number): number {
  const high = (id.charCodeAt(at) << 8) + id.charCodeAt(at + 1);
  return high * 2 ** 16 + (id.charCodeAt(at + 2) << 8) + id.charCodeAt(at + 3);
}

/** Returns undefined for the highest ID. */
export function idAfter(id: StreamId): StreamId | undefined {
  let at = id.length - 1;
  while (at >= 0 && id.charCodeAt(at) === 0xff) at--;
  if (at < 0) return undefined;
  return id.slice(0, at) + String.fromCharCode(id.charCodeAt(at) + 1) + LOWEST_ID.slice(at + 1);
}

/** Returns undefined for the lowest ID. */
export function idBefore(id: StreamId): StreamId | undefined {
  let at = id.length - 1;
  while (at >= 0 && id.charCodeAt(at) === 0) at--;
  if (at < 0) return undefined;
  return id.slice(0, at) + String.fromCharCode(id.charCodeAt(at) - 1) + HIGHEST_ID.slice(at + 1);
}

/** The ID for `*`: the current time, or the ID after `last` if the clock has not passed it. */
export function idAt(wallMs: number, last: StreamId): StreamId | undefined {
  const now = makeId(BigInt(Math.floor(wallMs)), 0n);
  return now.slice(0, HALF_BYTES) > last.slice(0, HALF_BYTES) ? now : idAfter(last);
}

/** The ID for `MS-*`: the next sequence number in that millisecond, or undefined on overflow. */
export function idWithin(first: StreamId, last: StreamId): StreamId | undefined {
  if (first.slice(0, HALF_BYTES) !== last.slice(0, HALF_BYTES)) return first;
  return last.endsWith(HIGHEST_ID.slice(HALF_BYTES)) ? undefined : idAfter(last);
}

/** Parses `MS` or `MS-SEQUENCE`. The sequence defaults to `missing`. */
export function parseId(text: ByteString, missing: 0n | typeof HALF_MAX = 0n): StreamId {
  const dash = text.indexOf('-');
  if (text.length > TEXT_MAX) throw new CommandError(INVALID);
  if (dash < 0) return makeId(parseHalf(text), missing);
  return makeId(parseHalf(text.slice(0, dash)), parseHalf(text.slice(dash + 1)));
}

function parseHalf(text: ByteString): bigint {
  // As lenient as strtoull.
  const value = /^\+?\d+$/.test(text) ? BigInt(text.replace('+', '')) : -1n;
  if (value < 0n || value > HALF_MAX) throw new CommandError(INVALID);
  return value;
}

/** Parses the start of a range: `-`, `+`, an ID, or `(ID` to exclude that ID. */
export function intervalStart(text: ByteString): StreamId {
  const isOpen = text.length > 1 && text.startsWith('(');
  const id = isOpen ? parseId(text.slice(1)) : bound(text, 0n);
  const start = isOpen ? idAfter(id) : id;
  if (start === undefined) throw new CommandError('ERR invalid start ID for the interval');
  return start;
}

export function intervalEnd(text: ByteString): StreamId {
  const isOpen = text.length > 1 && text.startsWith('(');
  const id = isOpen ? parseId(text.slice(1), HALF_MAX) : bound(text, HALF_MAX);
  const end = isOpen ? idBefore(id) : id;
  if (end === undefined) throw new CommandError('ERR invalid end ID for the interval');
  return end;
}

function bound(text: ByteString, missing: 0n | typeof HALF_MAX): StreamId {
  if (text === '-') return LOWEST_ID;
  return text === '+' ? HIGHEST_ID : parseId(text, missing);
}
