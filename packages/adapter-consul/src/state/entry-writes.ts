import type { ByteString } from '@lockstep/model';
import type { Transaction } from '@lockstep/state-machine';
import {
  boundsShares,
  cacheBytesMax,
  keyspaceMemory,
  MEMORY_COST,
  notePressure,
} from '@lockstep/state-machine/internal';
import { tenantOf } from '@lockstep/tenants';
import { FORGOTTEN } from './indexes.ts';
import { ENTRIES, type Entry, SESSIONS, TOMBSTONES } from './keyspaces.ts';
import { holdOf, holdPlaceOf } from './locks/recognize.ts';

/** Dropping all tombstones wakes queries needlessly, at most once per this many deletes. */
export const TOMBSTONES_MAX = 10_000;
/** Tombstones up to this size are dropped in normal use too, which `doctor` does not report. */
const USUAL_BYTES_MAX = 1024;

export function putEntry(tx: Transaction, key: ByteString, entry: Entry): void {
  if (tx.put(ENTRIES, key, entry).version === 1) tx.delete(TOMBSTONES, key);
}

/** The keys must exist. A full store keeps no tombstones, so a delete always frees space. */
export function deleteEntries(tx: Transaction, keys: readonly ByteString[]): void {
  if (keys.length === 0) return;
  for (const key of keys) tx.delete(ENTRIES, key);
  if (tx.outOfSpace || tx.size(TOMBSTONES) + keys.length > TOMBSTONES_MAX || overflows(tx, keys)) {
    tx.clear(TOMBSTONES);
    tx.put(TOMBSTONES, FORGOTTEN, tx.revision);
  } else for (const key of keys) tx.put(TOMBSTONES, key, tx.revision);
}

/** No quota counts tombstones, so a cluster with tenants also bounds their memory. */
function overflows(tx: Transaction, keys: readonly ByteString[]): boolean {
  if (!boundsShares(tx)) return false;
  const bytes = keys.reduce((sum, key) => sum + MEMORY_COST.record + key.length, 0);
  if (keyspaceMemory(tx, TOMBSTONES) + bytes <= cacheBytesMax(tx)) return false;
  const tenant = tenantOf(tx, tx.principal);
  if (tenant && bytes > USUAL_BYTES_MAX * keys.length) notePressure(tx, tenant.id, 'deletions');
  return true;
}

/** Marks held keys as free, or deletes them. The caller must end their holds. */
export function vacate(tx: Transaction, keys: readonly ByteString[], deletes: boolean): void {
  if (deletes) deleteEntries(tx, keys);
  else for (const key of keys) putEntry(tx, key, { ...tx.get(ENTRIES, key)!.value, session: '' });
}

/** Ends a hold, mirror or lock-delay at once. The key is treated as when its session ends. */
export function breakHold(tx: Transaction, key: ByteString): void {
  const hold = holdOf(tx, key)?.value;
  if (hold === undefined) return;
  tx.delete(...holdPlaceOf(key));
  if (hold.session === '') return;
  vacate(tx, [key], tx.get(SESSIONS, hold.session)?.value.deletesKeys ?? hold.ownsEntry);
}
