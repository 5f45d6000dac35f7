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
import { BinaryWriter, type Index, noteProgress, WORK } from '@lockstep/model';
import type { CheckpointSink, LiveRecord, PostponedRows } from '../contract.ts';
import { type RowWriter, type SystemRow, systemPrefix } from '../records/checkpoint-rows.ts';
import { encodeRecord } from '../records/record.ts';
import { Slot } from '../records/slot.ts';
import { HashSum, hashText } from '../records/state-hash.ts';
import { HASH_CHECK_ENTRIES, HashRing } from './hash-ring.ts';
import type { MetaRow } from './meta-row.ts';

/** More rows or bytes than these are written at once, so that no `write` takes long. */
const ROWS_MAX = 4096;
const BYTES_MAX = 4 * 1024 * 1024;
/** Estimated size of a system row beside its payload. */
const ROW_BYTES = 64;
/** The number of table 0, with an empty key. */
const META_KEY = '\0\0';

class RowChange {
  readonly row: Slot | SystemRow;
  /** A slot's record, or where a system row's payload starts. Undefined deletes the row. */
  value: LiveRecord | number | undefined;
  /** Where a system row's payload ends. */
  readonly end: number;
  /** The checkpoint has an older version of the row. */
  isStored = false;
  /** The next of the noted changes. */
  next: RowChange | undefined = undefined;

  constructor(row: Slot | SystemRow, value: LiveRecord | number | undefined, end: number) {
    this.row = row;
    this.value = value;
    this.end = end;
  }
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
  #firstNoted: RowChange | undefined = undefined;
  #lastNoted: RowChange | undefined = undefined;
  #notedCount = 0;
  /** In the order of their rows' first changes: a deleted key can come back as another row. */
  #waiting: (RowChange | undefined)[] = [];
  /** The last whole entry, and its meta row's payload. The index is 0 once that is written. */
  #index: Index = 0;
  #metaStart = 0;
  #metaEnd = 0;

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
    this.#note(new RowChange(slot, record, 0), sizeBytes);
  }

  noteRow(row: SystemRow): void {
    const payloads = this.#payloads;
    const start = payloads.length;
    row.dirty = false;
    if (!row.removed) row.encode(payloads);
    const end = payloads.length;
    this.#note(new RowChange(row, row.removed ? undefined : start, end), ROW_BYTES + end - start);
  }

  #note(change: RowChange, sizeBytes: number): void {
    if (this.#lastNoted === undefined) this.#firstNoted = change;
    else this.#lastNoted.next = change;
    this.#lastNoted = change;
    this.#notedCount++;
    this.bytes += sizeBytes;
  }

  /** Call it after each transaction. A large entry is written in parts, which bounds each stall. */
  endTransaction(): void {
    if (this.#notedCount < ROWS_MAX && this.bytes < BYTES_MAX) return;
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
    this.#metaStart = this.#payloads.length;
    meta.encode(this.#payloads);
    this.#metaEnd = this.#payloads.length;
    this.bytes += ROW_BYTES + this.#metaEnd - this.#metaStart;
    const isLarge = this.#waiting.length >= ROWS_MAX || this.bytes >= BYTES_MAX;
    const isChecked = this.#index % HASH_CHECK_ENTRIES === 0;
    if (isLarge || isChecked || this.#sink.postpone === undefined) this.write();
    else this.#sink.postpone(this);
  }

  /** Moves the noted changes to the waiting ones. A waiting row is not part of the sums. */
  #adoptNoted(): void {
    const waiting = this.#waiting;
    for (let change = this.#firstNoted; change !== undefined; change = this.#firstNoted) {
      this.#firstNoted = change.next;
      change.next = undefined;
      const { row } = change;
      const isWaiting = row.a === 'waiting';
      const position = isWaiting ? row.b : waiting.length;
      change.isStored = isWaiting ? waiting[position]!.isStored : row.a !== undefined;
      this.#sumOf(row).remove(row);
      if (row instanceof Slot && row.generation.isCleared) change.value = undefined;
      if (change.value !== undefined || change.isStored) {
        waiting[position] = change;
        row.a = 'waiting';
        row.b = position;
      } else if (position === waiting.length - 1) waiting.pop();
      else if (isWaiting) waiting[position] = undefined;
    }
    this.#lastNoted = undefined;
    this.#notedCount = 0;
  }

  #sumOf(row: Slot | SystemRow): HashSum {
    return row instanceof Slot ? row.generation.sum : this.#writer.systemSum;
  }

  write(): void {
    if (this.#index === 0) return;
    const { meta } = this.#state;
    const payloads = this.#notedCount === 0 ? this.#payloads.view() : this.#payloads.peek();
    const { a, b } = this.#writeWaiting(payloads);
    meta.sumA = (meta.sumA + a) | 0;
    meta.sumB = (meta.sumB + b) | 0;
    const row = meta.seal(this.#writer, payloads.subarray(this.#metaStart, this.#metaEnd));
    this.#sink.set('', META_KEY, row);
    this.hashes.add(this.#index, meta.stateHash());
    this.#index = 0;
  }

  /** Returns the sum of the rows' hashes. */
  #writeWaiting(payloads: Uint8Array): HashSum {
    const added = new HashSum();
    for (const change of this.#waiting) {
      if (change !== undefined) this.#writeRow(change, payloads, added);
    }
    this.#waiting = [];
    this.bytes = 0;
    return added;
  }

  #writeRow({ row, value, end }: RowChange, payloads: Uint8Array, added: HashSum): void {
    const writer = this.#writer;
    const isSlot = row instanceof Slot;
    const key = isSlot ? row.key : row.checkpointKey();
    let bytes: Uint8Array | undefined;
    row.a = undefined;
    if (value !== undefined) {
      if (typeof value === 'number') writer.begin().raw(payloads.subarray(value, end));
      else encodeRecord(writer.begin(), (row as Slot).generation.table.definition.codec, value);
      bytes = writer.seal(row.table, key);
      this.#sumOf(row).put(row, writer.hasher);
      added.add(writer.hasher);
    }
    noteProgress(WORK.event + (bytes?.length ?? 0) * WORK.byte);
    this.#sink.set(isSlot ? row.generation.prefix : systemPrefix(row.table), key, bytes);
  }
}
