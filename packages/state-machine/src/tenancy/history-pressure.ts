// History counts against no tenant's quota, so one tenant's rewrites could fill the cluster.

import { SINCE } from '@lockstep/model';
import type { KeyspaceTable } from '../records/keyspace.ts';
import { MEMORY_COST, recordMemory } from '../records/memory-cost.ts';
import { crowding } from '../store/history-room.ts';
import type { Store } from '../store/store.ts';
import { RecordChange } from '../transaction/record-change.ts';
import type { MachineTransaction } from '../transaction/transaction.ts';
import type { Ledger } from './ledger.ts';

/** A history below this share of a limit is not what fills the cluster. */
const SHARE_MIN = 0.05;
/** Large rewrites are refused when less than this share is free, until compaction catches up. */
const FREE_SHARE_MIN = 0.1;
/** No lock needs more than this. */
const SMALL_WRITE_BYTES = 4096;

/** Whether old versions take a notable share of a limit, and `isTight` holds for that limit. */
function presses(
  store: Store,
  { generation, history }: KeyspaceTable,
  isTight: (oldBytes: number, freeBytes: number, limit: number) => boolean,
): boolean {
  const { quotaBytes, memoryLimitBytes } = store;
  // Both are lower bounds: they subtract at least what the newest versions take.
  const stored = generation.liveBytes - generation.memoryBytes;
  if (
    stored >= SHARE_MIN * quotaBytes &&
    isTight(stored, quotaBytes - store.liveBytes, quotaBytes)
  ) {
    return true;
  }
  const newest = generation.slots.size * (MEMORY_COST.historyKey + MEMORY_COST.version);
  const held = history!.memoryBytes - newest;
  if (memoryLimitBytes === 0 || held < SHARE_MIN * memoryLimitBytes) return false;
  return isTight(held, memoryLimitBytes - store.memoryBytes, memoryLimitBytes);
}

/** Whether the keyspace's old versions take more than the space that is left. */
export function isOvergrown(store: Store, table: KeyspaceTable): boolean {
  const { history, lastRevision } = table;
  if (history?.scanned !== true) return false;
  // The last revision's deletions are dropped only by a compaction beyond it.
  if (history.compacted < store.meta.revision && crowding(store, table) >= 1) return true;
  if (!store.tenants?.directory.size || history.compacted >= lastRevision) return false;
  return presses(store, table, (oldBytes, freeBytes) => oldBytes >= freeBytes);
}

/** Drops the older half of the revisions, so that watchers of recent ones are not affected. */
export function compactEarly(store: Store): void {
  for (const table of store.usedTables) {
    if (!isOvergrown(store, table)) continue;
    const history = table.history!;
    const before = history.compacted;
    history.compact(Math.max(before + 1, Math.ceil((before + table.lastRevision) / 2)));
    if (store.meta.featureLevel >= SINCE.quietWatchers) history.markAutomatic(before);
    if (store.tenants?.directory.size) (store.tenants as Ledger).compactedEarly();
  }
}

/** Whether a transaction adds large versions faster than compaction frees the old ones. */
export function outrunsCompaction(tx: MachineTransaction): boolean {
  let bytes = 0;
  let table: KeyspaceTable | undefined;
  for (const event of tx.events) {
    if (!(event instanceof RecordChange && event.keyspace.history && event.record)) continue;
    bytes += event.key.length + event.keyspace.codec.sizeBytes(event.record.value);
    table = event.slot.generation.table;
  }
  if (table === undefined || bytes <= SMALL_WRITE_BYTES) return false;
  return presses(tx.store, table, (_, free, limit) => free - bytes < FREE_SHARE_MIN * limit);
}

/**
 * The elements of a deleted collection leave its tenant's quota at once, but are freed in batches.
 * Whether a transaction adds many elements to a cluster that is nearly full.
 */
export function outrunsFreeing({ events, store }: MachineTransaction): boolean {
  let bytes = 0;
  for (const event of events) {
    if (!(event instanceof RecordChange && event.keyspace.holdsElements && event.record)) continue;
    const { keyspace, key, record, previous } = event;
    bytes += recordMemory(keyspace, key, record) - recordMemory(keyspace, key, previous);
  }
  if (bytes <= SMALL_WRITE_BYTES) return false;
  const isTight = (used: number, limit: number): boolean =>
    limit > 0 && used + bytes > (1 - SHARE_MIN) * limit;
  return (
    isTight(store.liveBytes, store.quotaBytes) || isTight(store.memoryBytes, store.memoryLimitBytes)
  );
}
