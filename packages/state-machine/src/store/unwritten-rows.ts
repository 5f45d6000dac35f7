// Most locks are gone before the next checkpoint. So a commit only notes which rows have changed.
// They are encoded and hashed when the checkpoint or the state hash is needed, each in its last
// version only. A row that has come and gone by then costs nothing more.
//
// The state hash is that of the last whole entry, also while the next entry is being applied. So
// changes pass through two lists:
//
//   entry 7: SET a, SET b   noted: a, b     waiting: -
//   end of entry 7          noted: -        waiting: a, b
//   entry 8: DEL a          noted: a        waiting: a, b    `write` here gives entry 7's state
//   end of entry 8          noted: -        waiting: b       `a` was never stored, and is dropped
import { BinaryReader, BinaryWriter, type Index, noteProgress, WORK } from '@lockstep/model';
import type { CheckpointSink, LiveRecord, PostponedRows } from '../contract.ts';
import { type RowWriter, type SystemRow, systemPrefix } from '../records/checkpoint-rows.ts';
import { encodeRecord } from '../records/record.ts';
import { ScratchList } from '../records/scratch-list.ts';
import { Slot } from '../records/slot.ts';
import { HashSum, hashText } from '../records/state-hash.ts';
import { HASH_CHECK_ENTRIES, HashRing } from './hash-ring.ts';
import type { MetaRow } from './meta-row.ts';

/** More rows or bytes than these are written at once, so that no `write` takes long. */
const ROWS_MAX = 4096;
const BYTES_MAX = 4 * 1024 * 1024;
/** Estimated size of a system row beside its payload. */
const ROW_BYTES = 64;
const LENGTH_BYTES = 4;
/** The number of table 0, with an empty key. */
const META_KEY = '\0\0';

type Row = Slot | SystemRow;
/** A slot's record, or the offset of a system row's payload. Undefined deletes the row. */
type RowValue = LiveRecord | number | undefined;

function payloadAt(payloads: Uint8Array, offset: number): Uint8Array {
  const reader = new BinaryReader(payloads, offset);
  return reader.raw(reader.u32());
}

interface SummedState {
  readonly meta: MetaRow;
  sums(): HashSum;
}

/** The changes that the checkpoint's sink has not got yet. */
export class UnwrittenRows implements PostponedRows {
  bytes = 0;
  readonly hashes = new HashRing();
  readonly #state: SummedState;
  readonly #writer: RowWriter;
  readonly #sink: CheckpointSink;
  /** System rows change in place, so their payloads are encoded when they are noted. */
  readonly #payloads = new BinaryWriter(16_384);
  readonly #noted = new ScratchList<Row>();
  readonly #notedValues = new ScratchList<RowValue>();
  /** In the order of their first changes, because a deleted key can come back as another row. */
  #waiting: (Row | undefined)[] = [];
  #waitingValues: RowValue[] = [];
  /** The last whole entry, and its meta row's payload. The index is 0 once that is written. */
  #index: Index = 0;
  #metaOffset = 0;

  constructor(state: SummedState, writer: RowWriter, sink: CheckpointSink) {
    this.#state = state;
    this.#writer = writer;
    this.#sink = sink;
  }

  /** The hash after the last whole entry. */
  stateHash(): string {
    this.write();
    const { a, b } = this.#state.meta.stateHash();
    return hashText(a, b);
  }

  noteRecord(slot: Slot, record: LiveRecord | undefined, sizeBytes: number): void {
    this.#noted.push(slot);
    this.#notedValues.push(record);
    this.bytes += sizeBytes;
  }

  noteRow(row: SystemRow): void {
    row.dirty = false;
    this.#noted.push(row);
    this.#notedValues.push(row.removed ? undefined : this.#encode(row));
    this.bytes += ROW_BYTES;
  }

  /** Returns the offset of the payload, which starts with its length. */
  #encode(row: SystemRow): number {
    const payloads = this.#payloads;
    const offset = payloads.length;
    row.encode(payloads.u32(0));
    const length = payloads.length - offset - LENGTH_BYTES;
    payloads.setU32(offset, length);
    this.bytes += length;
    return offset;
  }

  /** Call it after each transaction. A large entry is written in parts, which bounds each stall. */
  endTransaction(): void {
    if (this.#noted.length < ROWS_MAX && this.bytes < BYTES_MAX) return;
    // This keeps the last entry's hash, which the sums are about to leave behind.
    this.write();
    this.#adoptNoted();
    this.#writeWaiting(this.#payloads.view());
  }

  endEntry(): void {
    const { meta } = this.#state;
    this.#adoptNoted();
    const { a, b } = this.#state.sums();
    meta.sumA = a;
    meta.sumB = b;
    this.#index = meta.appliedIndex;
    this.#metaOffset = this.#encode(meta);
    this.bytes += ROW_BYTES;
    const isLarge = this.#waiting.length >= ROWS_MAX || this.bytes >= BYTES_MAX;
    const isChecked = this.#index % HASH_CHECK_ENTRIES === 0;
    if (isLarge || isChecked || this.#sink.postpone === undefined) this.write();
    else this.#sink.postpone(this);
  }

  /** Moves the noted changes to the waiting ones. A waiting row is not part of the sums. */
  #adoptNoted(): void {
    const waiting = this.#waiting;
    for (let i = 0; i < this.#noted.length; i++) {
      const row = this.#noted.at(i);
      const isCleared = row instanceof Slot && row.generation.isCleared;
      const value = isCleared ? undefined : this.#notedValues.at(i);
      const isWaiting = row.a === 'waits-new' || row.a === 'waits-stored';
      const isStored = row.a !== undefined && row.a !== 'waits-new';
      const position = isWaiting ? row.b : waiting.length;
      this.#sumOf(row).remove(row);
      if (value !== undefined || isStored) {
        row.a = isStored ? 'waits-stored' : 'waits-new';
        row.b = position;
        waiting[position] = row;
        this.#waitingValues[position] = value;
      } else if (isWaiting) {
        waiting[position] = undefined;
        this.#waitingValues[position] = undefined;
      }
    }
    this.#noted.clear();
    this.#notedValues.clear();
  }

  #sumOf(row: Row): HashSum {
    return row instanceof Slot ? row.generation.sum : this.#writer.systemSum;
  }

  write(): void {
    if (this.#index === 0) return;
    const { meta } = this.#state;
    const payloads = this.#noted.length === 0 ? this.#payloads.view() : this.#payloads.peek();
    const { a, b } = this.#writeWaiting(payloads);
    meta.sumA = (meta.sumA + a) | 0;
    meta.sumB = (meta.sumB + b) | 0;
    const row = meta.seal(this.#writer, payloadAt(payloads, this.#metaOffset));
    this.#sink.set('', META_KEY, row);
    this.hashes.add(this.#index, meta.stateHash());
    this.#index = 0;
  }

  /** Returns the sum of the rows' hashes. */
  #writeWaiting(payloads: Uint8Array): HashSum {
    const added = new HashSum();
    this.#waiting.forEach((row, position) => {
      if (row !== undefined) this.#writeRow(row, this.#waitingValues[position], payloads, added);
    });
    this.#waiting = [];
    this.#waitingValues = [];
    this.bytes = 0;
    return added;
  }

  #writeRow(row: Row, value: RowValue, payloads: Uint8Array, added: HashSum): void {
    const writer = this.#writer;
    const isSlot = row instanceof Slot;
    const key = isSlot ? row.key : row.checkpointKey();
    let bytes: Uint8Array | undefined;
    row.a = undefined;
    if (value !== undefined) {
      if (typeof value === 'number') writer.begin().raw(payloadAt(payloads, value));
      else encodeRecord(writer.begin(), (row as Slot).generation.table.definition.codec, value);
      bytes = writer.seal(row.table, key);
      this.#sumOf(row).put(row, writer.hasher);
      added.add(writer.hasher);
    }
    noteProgress(WORK.event + (bytes?.length ?? 0) * WORK.byte);
    this.#sink.set(isSlot ? row.generation.prefix : systemPrefix(row.table), key, bytes);
  }
}
