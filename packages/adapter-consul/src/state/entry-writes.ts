import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import type { Transaction } from '@lockstep/state-machine';
import { boundsShares, cacheBytesMax, keyspaceMemory, notePressure } from '@lockstep/state-machine';
import { tenantOf } from '@lockstep/tenants';
import { FORGOTTEN } from './indexes.ts';
import { DELETED_PREFIXES, ENTRIES, type Entry, SESSIONS, TOMBSTONES } from './keyspaces.ts';
import { holdOf, holdPlaceOf } from './locks/recognize.ts';
import { mergeTombstones, tombstoneBytes } from './merge-tombstones.ts';

export const TOMBSTONES_MAX = 10_000;
/** Tombstones up to this size also overflow in normal use, which `doctor` does not report. */
const USUAL_BYTES_MAX = 1024;

export function putEntry(tx: Transaction, key: ByteString, entry: Entry): void {
  if (tx.put(ENTRIES, key, entry).version === 1) tx.delete(TOMBSTONES, key);
}

/** The keys must exist. A full store keeps no tombstones, so a delete always frees space. */
export function deleteEntries(tx: Transaction, keys: readonly ByteString[]): void {
  if (keys.length === 0) return;
  for (const key of keys) tx.delete(ENTRIES, key);
  const count = tx.size(TOMBSTONES) + tx.size(DELETED_PREFIXES) + keys.length;
  if (!tx.outOfSpace && count <= TOMBSTONES_MAX && !overflows(tx, keys)) {
    for (const key of keys) tx.put(TOMBSTONES, key, tx.revision);
  } else if (!tx.outOfSpace && tx.featureLevel >= SINCE.consulDeletedPrefixes) {
    mergeTombstones(tx, keys, { count: TOMBSTONES_MAX, bytes: cacheBytesMax(tx) });
  } else {
    if (tx.size(DELETED_PREFIXES) > 0) tx.clear(DELETED_PREFIXES);
    tx.clear(TOMBSTONES);
    tx.put(TOMBSTONES, FORGOTTEN, tx.revision);
  }
}

/** No quota counts tombstones, so a cluster with tenants also bounds their memory. */
function overflows(tx: Transaction, keys: readonly ByteString[]): boolean {
  if (!boundsShares(tx)) return false;
  const bytes = keys.reduce((sum, key) => sum + tombstoneBytes(key), 0);
  const usedBytes = keyspaceMemory(tx, TOMBSTONES) + keyspaceMemory(tx, DELETED_PREFIXES);
  if (usedBytes + bytes <= cacheBytesMax(tx)) return false;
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
