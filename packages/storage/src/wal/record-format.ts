import { crc32 } from 'node:zlib';
import { BinaryFormatError, BinaryReader, BinaryWriter } from '@lockstep/model';
import type { Entry, EntryType, HardState } from '@lockstep/raft';
import type { LogBase } from '../log-change.ts';
import { readConfiguration, writeConfiguration } from './configuration-format.ts';
import {
  insertMarks,
  markCount,
  RECORD_HEAD_BYTES,
  RECORD_TRAILER_BYTES,
  recordLength,
  removeMarks,
  SECTOR_BYTES,
} from './sector-marks.ts';

const LENGTH_CHECK_KEY = 0x4c4f434b;
const TRAILER_LOW = 0x7354704c;
const TRAILER_HIGH = 0x646e4572;
/** Smallest record: head, sequence numbers, flags, entry count, trailer. */
export const RECORD_BYTES_MIN = 32;
/** A longer record is a bug or a corrupt length. */
const RECORD_BYTES_MAX = 2 ** 31;

const Flag = { HardState: 1, Snapshot: 2, Base: 4, Repaired: 8 } as const;

/** One group commit. Its parts apply in the order base, snapshot, entries, hard state. */
export interface LogRecord {
  /** Increases across all segments. */
  readonly sequence: number;
  /** Newest record known durable when this one was written. */
  readonly syncedSequence: number;
  readonly hardState: HardState | undefined;
  /** The log restarts after this position. */
  readonly snapshot: LogBase | undefined;
  /** Entries up to it are compacted. */
  readonly base: LogBase | undefined;
  /** The member has caught up after damage. */
  readonly isRepaired: boolean;
  readonly entries: readonly Entry[];
}

/** Where a record is stored. Its checksum depends on the segment and the previous checksum. */
export interface RecordPosition {
  readonly segment: number;
  /** Offset in the segment file. */
  readonly offset: number;
  /** Checksum of the record before it (of the header block for the first). */
  readonly previousCrc: number;
}

/** An upper bound on the record's size at any offset. */
export function recordBytesMax(record: LogRecord): number {
  let bytes = RECORD_BYTES_MIN + encodePrelude(record).length;
  for (const entry of record.entries) bytes += 21 + entry.data.length;
  return recordLength(SECTOR_BYTES - RECORD_HEAD_BYTES - 8, bytes);
}

/** Encodes records into one reusable buffer, so a result is valid only until the next call. */
export class RecordEncoder {
  static readonly #retainedBytesMax = 4 * 1024 * 1024;
  #memory: ArrayBufferLike = new ArrayBuffer(64 * 1024);
  #words = new DataView(this.#memory);

  encode(record: LogRecord, position: RecordPosition): { bytes: Uint8Array; crc: number } {
    const prelude = encodePrelude(record);
    let bodyBytes = prelude.length;
    let term = record.entries[0]?.term ?? 0;
    for (const entry of record.entries) {
      bodyBytes += varintBytes(entry.term - term) + 1 + varintBytes(entry.data.length);
      bodyBytes += entry.data.length;
      term = entry.term;
    }
    const length = recordLength(position.offset, bodyBytes);
    const bytes = this.#take(length);
    this.#fill(bytes, record, prelude, RECORD_HEAD_BYTES + markCount(position.offset, length));
    const words = this.#words;
    words.setUint32(length - 8, TRAILER_LOW, true);
    words.setUint32(length - 4, TRAILER_HIGH, true);
    insertMarks(bytes, position.offset);
    // The seed borrows the end of the head, so that one call computes what `recordCrc` does.
    const seedAt = RECORD_HEAD_BYTES - SEED_BYTES;
    putSeed(words, seedAt, position.segment, position.previousCrc, length);
    const crc = crc32(new Uint8Array(this.#memory, seedAt, length - seedAt));
    words.setUint32(0, length, true);
    words.setUint32(4, lengthCheck(length), true);
    words.setUint32(8, crc, true);
    words.setUint32(12, position.previousCrc, true);
    return { bytes, crc };
  }

  #fill(bytes: Uint8Array, record: LogRecord, prelude: Uint8Array, start: number): void {
    let at = start;
    bytes.set(prelude, at);
    at += prelude.length;
    let term = record.entries[0]?.term ?? 0;
    for (const entry of record.entries) {
      at = putVarint(bytes, at, entry.term - term);
      bytes[at++] = entry.type;
      at = putVarint(bytes, at, entry.data.length);
      bytes.set(entry.data, at);
      at += entry.data.length;
      term = entry.term;
    }
    while (at < bytes.length - RECORD_TRAILER_BYTES) bytes[at++] = 0;
  }

  #take(length: number): Uint8Array {
    const { byteLength } = this.#words;
    if (byteLength < length || byteLength > RecordEncoder.#retainedBytesMax) {
      this.#memory = Buffer.allocUnsafeSlow(Math.max(length, 64 * 1024)).buffer;
      this.#words = new DataView(this.#memory);
    }
    return new Uint8Array(this.#memory, 0, length);
  }
}

const preludes = new BinaryWriter(256);

/** Encodes everything before the entries. The result is valid until the next call. */
function encodePrelude(record: LogRecord): Uint8Array {
  const writer = preludes.reset();
  const { hardState, snapshot, base, entries } = record;
  writer.varint(record.sequence).varint(record.syncedSequence);
  writer.u8(
    (hardState === undefined ? 0 : Flag.HardState) |
      (snapshot === undefined ? 0 : Flag.Snapshot) |
      (base === undefined ? 0 : Flag.Base) |
      (record.isRepaired ? Flag.Repaired : 0),
  );
  if (hardState !== undefined) {
    writer.varint(hardState.term).varint(hardState.vote).varint(hardState.commit);
  }
  if (snapshot !== undefined) writeBase(writer, snapshot);
  if (base !== undefined) writeBase(writer, base);
  writer.varint(entries.length);
  const first = entries[0];
  if (first !== undefined) writer.varint(first.index).varint(first.term);
  return writer.view();
}

function writeBase(writer: BinaryWriter, base: LogBase): void {
  writer.varint(base.index).varint(base.term);
  writeConfiguration(writer, base.configuration);
}

function readBase(reader: BinaryReader): LogBase {
  const index = reader.varint();
  const term = reader.varint();
  return { index, term, configuration: readConfiguration(reader) };
}

function varintBytes(value: number): number {
  let count = 1;
  for (let rest = value; rest >= 128; rest = Math.floor(rest / 128)) count += 1;
  return count;
}

function putVarint(bytes: Uint8Array, start: number, value: number): number {
  let at = start;
  let rest = value;
  while (rest >= 128) {
    bytes[at++] = (rest % 128) + 128;
    rest = Math.floor(rest / 128);
  }
  bytes[at++] = rest;
  return at;
}

function lengthCheck(length: number): number {
  return (Math.imul(length, 0x9e3779b1) ^ LENGTH_CHECK_KEY) >>> 0;
}

const SEED_BYTES = 12;
const seed = new DataView(new ArrayBuffer(SEED_BYTES));

function putSeed(words: DataView, at: number, segment: number, crc: number, length: number): void {
  words.setUint32(at, segment, true);
  words.setUint32(at + 4, crc, true);
  words.setUint32(at + 8, length, true);
}

/** Covers the segment number, the previous checksum, the length and the bytes as stored. */
function recordCrc(record: Uint8Array, segment: number, previousCrc: number): number {
  putSeed(seed, 0, segment, previousCrc, record.length);
  return crc32(record.subarray(RECORD_HEAD_BYTES), crc32(seed));
}

/** Length of the record at `at`, or 0 if its head is invalid. */
export function peekLength(bytes: Uint8Array, at: number): number {
  if (at + RECORD_HEAD_BYTES > bytes.length) return 0;
  const length = u32(bytes, at);
  if (length < RECORD_BYTES_MIN || length % 8 !== 0 || length > RECORD_BYTES_MAX) return 0;
  return u32(bytes, at + 4) === lengthCheck(length) ? length : 0;
}

/** Reads a record's own and previous checksum, without verifying them. */
export function peekChain(record: Uint8Array): { crc: number; previousCrc: number } {
  return { crc: u32(record, 8), previousCrc: u32(record, 12) };
}

function u32(bytes: Uint8Array, at: number): number {
  return (
    (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0
  );
}

/** True when the bytes are a whole record of that segment, by its own checksum. */
export function isIntact(record: Uint8Array, segment: number): boolean {
  const { crc, previousCrc } = peekChain(record);
  return recordCrc(record, segment, previousCrc) === crc;
}

/**
 * Decodes a record that `isIntact`. Removes the sector marks in place, and entry data are views of
 * `bytes`. Throws BinaryFormatError if malformed.
 */
export function decodeRecord(bytes: Uint8Array, offset: number): LogRecord {
  removeMarks(bytes, offset);
  const start = RECORD_HEAD_BYTES + markCount(offset, bytes.length);
  const reader = new BinaryReader(bytes, start, bytes.length - RECORD_TRAILER_BYTES);
  const sequence = reader.varint();
  const syncedSequence = reader.varint();
  const flags = reader.u8();
  if (flags > 15) throw new BinaryFormatError(`record flags ${flags} are unknown`);
  const hardState =
    (flags & Flag.HardState) === 0
      ? undefined
      : { term: reader.varint(), vote: reader.varint(), commit: reader.varint() };
  const snapshot = (flags & Flag.Snapshot) === 0 ? undefined : readBase(reader);
  const base = (flags & Flag.Base) === 0 ? undefined : readBase(reader);
  const entries = readEntries(reader);
  const isRepaired = (flags & Flag.Repaired) !== 0;
  return { sequence, syncedSequence, hardState, snapshot, base, isRepaired, entries };
}

function readEntries(reader: BinaryReader): Entry[] {
  const count = reader.varint();
  if (count > reader.remaining) throw new BinaryFormatError(`record of ${count} entries is cut`);
  const entries: Entry[] = [];
  if (count === 0) return entries;
  const firstIndex = reader.varint();
  let term = reader.varint();
  for (let i = 0; i < count; i++) {
    term += reader.varint();
    const type = reader.u8() as EntryType;
    entries.push({ index: firstIndex + i, term, type, data: reader.bytes() });
  }
  return entries;
}
