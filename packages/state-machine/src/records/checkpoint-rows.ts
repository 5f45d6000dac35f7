import {
  BinaryReader,
  BinaryWriter,
  type ByteString,
  InvariantError,
  invariant,
} from '@lockstep/model';
import type { CheckpointSink } from '../contract.ts';
import { type Hashed, HashSum, StateHasher } from './state-hash.ts';

/**
 * The checkpoint's layout. A key is the table's number (u16, big-endian), then fields encoded so
 * that they sort as bytes. A value is a 32-bit checksum (lane `a` of the row's hash,
 * little-endian), then the payload. Table numbers are never reused. See docs/internals/formats.md.
 */
export const Table = {
  Meta: 0,
  Keyspaces: 1,
  Options: 2,
  Members: 3,
  Duplicates: 4,
  Leases: 5,
  LeaseDeadlines: 6,
  Waiters: 7,
  LockNotes: 8,
  Fences: 9,
  RemovedMembers: 10,
  // 11 to 15 are the keyspaces of the bridge.
  /** The first number for adapters' keyspaces. */
  FirstKeyspace: 16,
} as const;

/** The size of the checksum before each payload. */
export const CHECK_BYTES = 4;

export function u16Key(value: number): ByteString {
  return String.fromCharCode((value >>> 8) & 255, value & 255);
}

const SYSTEM_PREFIXES = Array.from({ length: Table.FirstKeyspace }, (_, table) => u16Key(table));

export const systemPrefix = (table: number): ByteString => SYSTEM_PREFIXES[table]!;

export function u32Key(value: number): ByteString {
  return String.fromCharCode(value >>> 24, (value >>> 16) & 255, (value >>> 8) & 255, value & 255);
}

/** A non-negative safe integer as eight big-endian bytes. */
export function u64Key(value: number): ByteString {
  return u32Key(Math.floor(value / 4294967296)) + u32Key(value >>> 0);
}

/** Key of a version's row: table, revision and sub-revision, made in one step for speed. */
export function versionKey(table: number, revision: number, sub: number): ByteString {
  const high = Math.floor(revision / 4294967296);
  const low = revision >>> 0;
  return String.fromCharCode(
    table >>> 8,
    table & 255,
    high >>> 24,
    (high >>> 16) & 255,
    (high >>> 8) & 255,
    high & 255,
    low >>> 24,
    (low >>> 16) & 255,
    (low >>> 8) & 255,
    low & 255,
    sub >>> 24,
    (sub >>> 16) & 255,
    (sub >>> 8) & 255,
    sub & 255,
  );
}

/**
 * A row of one of the state machine's own tables. A change marks it dirty, and it is noted for the
 * checkpoint once, at the end of the transaction.
 */
export abstract class SystemRow implements Hashed {
  a: Hashed['a'] = undefined;
  b = 0;
  dirty = false;
  removed = false;

  abstract get table(): number;
  /** The key without the table's number. */
  abstract checkpointKey(): ByteString;
  abstract encode(writer: BinaryWriter): void;
}

/** Encodes rows, adds their checksums and passes them to the sink. */
export class RowWriter {
  readonly hasher = new StateHasher();
  /** Sum over the system tables' rows, meta excluded. */
  readonly systemSum = new HashSum();
  readonly #sink: CheckpointSink;
  readonly #writer = new BinaryWriter(16_384);

  constructor(sink: CheckpointSink) {
    this.#sink = sink;
  }

  /** Begins a row, leaving room for the checksum. `seal` ends it. */
  begin(): BinaryWriter {
    return this.#writer.u32(0);
  }

  /** Returns the row's bytes with their checksum. The row's hash stays in `hasher`. */
  seal(table: number, key: ByteString): Uint8Array {
    const bytes = this.#writer.cut();
    const { a } = this.hasher.start(table).text(key).finish(bytes, CHECK_BYTES);
    bytes[0] = a;
    bytes[1] = a >>> 8;
    bytes[2] = a >>> 16;
    bytes[3] = a >>> 24;
    return bytes;
  }

  set(prefix: ByteString, key: ByteString, value: Uint8Array | undefined): void {
    this.#sink.set(prefix, key, value);
  }

  /**
   * Verifies a row's checksum and returns a reader of its payload. The row's hash stays in
   * `hasher`. Throws InvariantError with the table and key.
   */
  open(table: number, key: ByteString, value: Uint8Array): BinaryReader {
    this.verify(table, key, value);
    return new BinaryReader(value, CHECK_BYTES);
  }

  /** Like `open`, without the reader. */
  verify(table: number, key: ByteString, value: Uint8Array): void {
    invariant(value.length >= CHECK_BYTES, () => `checkpoint row of table ${table} is cut`);
    const { a } = this.hasher.start(table).text(key).finish(value, CHECK_BYTES);
    const check = value[0]! | (value[1]! << 8) | (value[2]! << 16) | (value[3]! << 24);
    if (check !== a) {
      const hex = Buffer.from(key, 'latin1').toString('hex');
      throw new InvariantError(
        `checkpoint row of table ${table}, key ${hex}: check ${check} is not ${a}`,
      );
    }
  }
}
