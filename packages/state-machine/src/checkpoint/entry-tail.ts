import { costlyInvariants, type Index, invariant, SINCE, type Term } from '@lockstep/model';
import type { SystemRow } from '../records/checkpoint-rows.ts';
import type { CompactionSink, HistoryTable } from '../records/history.ts';
import type { KeyspaceTable } from '../records/keyspace.ts';
import { RECORD_OVERHEAD_BYTES } from '../records/record.ts';
import { ScratchList } from '../records/scratch-list.ts';
import { crowding } from '../store/history-room.ts';
import type { Store } from '../store/store.ts';

/** Limits per entry on the versions that compaction visits, and on rows freed after a clear. */
const COMPACTION_STEPS_MAX = 1000;
const FREED_ROWS_MAX = 1000;
/** Steps grow up to this factor as room runs out: large writes can follow many small ones. */
const HASTE_MAX = 16;

/**
 * Finishes an entry: does bounded background work, then notes the per-entry rows and the meta row.
 * Compaction is replicated state, because the quota depends on it. Freeing cleared rows is not.
 */
export class EntryTail {
  readonly #store: Store;
  readonly #rows = new ScratchList<SystemRow>();

  constructor(store: Store) {
    this.#store = store;
  }

  /** Marks a row to be written at the end of the entry. */
  touch(row: SystemRow): void {
    if (row.dirty) return;
    row.dirty = true;
    this.#rows.push(row);
  }

  finish(index: Index, term: Term): void {
    const { unwritten, meta, tables, usedTables } = this.#store;
    if (costlyInvariants.areOn) invariant(tables.every(isTracked), 'an unused table has changed');
    for (const table of usedTables) this.#finishKeyspace(table);
    this.#free();
    for (let i = 0; i < this.#rows.length; i++) unwritten.noteRow(this.#rows.at(i));
    this.#rows.clear();
    meta.appliedIndex = index;
    meta.appliedTerm = term;
    unwritten.endEntry();
    this.#store.measure();
  }

  #finishKeyspace(table: KeyspaceTable): void {
    const { history, row } = table;
    const compacting = history !== undefined && !history.scanned;
    if (compacting) history.step(this.#compactionSteps(table), this.#dropper(table, history));
    if (history?.deletions.dirty) {
      history.deletions.shrink();
      this.#store.unwritten.noteRow(history.deletions);
    }
    if (compacting || row.seen !== table.lastRevision || row.number !== table.generation.number) {
      row.seen = table.lastRevision;
      row.number = table.generation.number;
      this.#store.unwritten.noteRow(row);
    }
  }

  #compactionSteps(table: KeyspaceTable): number {
    const { meta, tenants, changesInEntry } = this.#store;
    const outpacesWrites = meta.featureLevel >= SINCE.historyGivesWay || tenants?.directory.size;
    const haste = Math.min(HASTE_MAX, Math.floor(crowding(this.#store, table)) || 1);
    return haste * COMPACTION_STEPS_MAX + (outpacesWrites ? 2 * changesInEntry : 0);
  }

  #dropper(table: KeyspaceTable, history: HistoryTable): CompactionSink {
    const { checkpoint } = this.#store;
    return {
      dropped: (revision, sub, sizeBytes) => {
        checkpoint.set('', history.checkpointKey(revision, sub), undefined);
        table.generation.liveBytes -= sizeBytes;
      },
    };
  }

  /** Deletes some rows of cleared generations, and releases their slots. */
  #free(): void {
    const { garbage, checkpoint, unwritten } = this.#store;
    // Cleared records no longer count as memory in use, so freeing must outpace new writes.
    const rows = FREED_ROWS_MAX + 2 * this.#store.changesInEntry;
    this.#store.changesInEntry = 0;
    for (let left = rows; left > 0; left--) {
      const first = garbage[0];
      if (first === undefined) return;
      const next = first.keys.next();
      if (next.done === true) {
        garbage.shift();
        continue;
      }
      const slot = first.generation?.slots.get(next.value);
      if (slot === undefined) checkpoint.set(first.prefix, next.value, undefined);
      else {
        this.#store.deadlines.remove(slot);
        slot.generation.slots.delete(slot.key);
        unwritten.noteRecord(slot, undefined, RECORD_OVERHEAD_BYTES + slot.key.length);
      }
    }
  }
}

const isTracked = ({ isUsed, lastRevision, generation }: KeyspaceTable): boolean =>
  isUsed || (lastRevision === 0 && generation.number === 1 && generation.slots.size === 0);
