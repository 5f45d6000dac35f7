// What each part of the state counts against its owner's quota, and who that owner is.
import type { ByteString } from '@lockstep/model';
import type { AnyKeyspace, LiveRecord, NamedRecords, NameSpace } from '../contract.ts';
import type { SystemRow } from '../records/checkpoint-rows.ts';
import { LockNoteRow, noteBytes } from '../records/lock-note.ts';
import { MEMORY_COST, recordMemory } from '../records/memory-cost.ts';
import type { Slot } from '../records/slot.ts';
import { WaiterRow } from '../records/wait-queue.ts';
import { FenceRow } from '../store/fence-table.ts';
import { LeaseRow } from '../store/lease-table.ts';
import type { Store } from '../store/store.ts';

export interface Name {
  readonly space: NameSpace;
  readonly name: ByteString;
  readonly database: number | undefined;
}

export const namedRecordsOf = ({ tenants }: AnyKeyspace): NamedRecords | undefined =>
  tenants === 'shared' ? undefined : tenants;

export const nameOfKey = (rule: NamedRecords, key: ByteString): ByteString =>
  rule.nameOf === undefined ? key : rule.nameOf(key);

/** Only the newest version counts: older ones are the cluster's. */
export function recordCharge(keyspace: AnyKeyspace, key: ByteString, record?: LiveRecord): number {
  if (record === undefined) return 0;
  const bytes = recordMemory(keyspace, key, record);
  if (!keyspace.history) return bytes;
  return bytes + MEMORY_COST.historyKey + MEMORY_COST.version + key.length;
}

export function rowCharge(row: SystemRow): number {
  if (row.removed) return 0;
  if (row instanceof LeaseRow) return MEMORY_COST.lease + row.payload.length + row.extraBytes;
  if (row instanceof LockNoteRow) return MEMORY_COST.lockNote + noteBytes(row);
  if (row instanceof FenceRow) return MEMORY_COST.fence + row.sizeBytes;
  if (!(row instanceof WaiterRow)) return 0;
  return MEMORY_COST.waiter + MEMORY_COST.waitedKey * row.keys.length + row.sizeBytes;
}

/** The name whose owner pays for a lock note, a waiter or a high-water mark. */
export function nameOfRow(row: SystemRow, fences: NameSpace | undefined): Name | undefined {
  if (row instanceof FenceRow) {
    const database = fences?.databaseOfFence?.(row.resource);
    return fences && { space: fences, name: fences.nameOfFence!(row.resource), database };
  }
  if (!(row instanceof LockNoteRow || row instanceof WaiterRow)) return undefined;
  const rule = namedRecordsOf(row.space.definition);
  const key = row instanceof LockNoteRow ? row.key : row.keys[0];
  if (rule === undefined || key === undefined) return undefined;
  return { space: rule.space, name: nameOfKey(rule, key), database: rule.database };
}

/** Everything that a tenant can own, in no promised order. The store may change meanwhile. */
export function* ownableItems(store: Store): Generator<Slot | SystemRow> {
  for (const table of store.tables) {
    if (namedRecordsOf(table.definition) === undefined) continue;
    const { generation } = table;
    for (const slot of generation.slots.values()) {
      if (generation !== table.generation) break;
      yield slot;
    }
    yield* table.notes.values();
  }
  yield* store.queues.byId.values();
  yield* store.fences.all();
  yield* store.leases.all();
}

export function ownableCount({ tables, queues, fences, leases }: Store): number {
  let count = queues.byId.size + fences.size + leases.size;
  for (const { definition, generation, notes } of tables) {
    if (namedRecordsOf(definition) !== undefined) count += generation.slots.size + notes.size;
  }
  return count;
}
