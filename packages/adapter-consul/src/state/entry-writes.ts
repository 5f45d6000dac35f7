// Writes keys, and keeps a tombstone for each deleted one. A prefix's index is the newest revision
// among its keys and tombstones, so a blocking query on `a/` wakes when `a/1` is deleted.
import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import type { Transaction } from '@lockstep/state-machine';
import { boundsShares, cacheBytesMax, keyspaceMemory, notePressure } from '@lockstep/state-machine';
import { tenantOf } from '@lockstep/tenants';
import { FORGOTTEN } from './indexes.ts';
import { DELETED_PREFIXES, ENTRIES, type Entry, TOMBSTONES } from './keyspaces.ts';
import { mergeTombstones, tombstoneBytes } from './merge-tombstones.ts';

export const TOMBSTONES_MAX = 10_000;
/** Tombstones up to this size also overflow in normal use, which `doctor` does not report. */
const USUAL_BYTES_MAX = 1024;

export function putEntry(tx: Transaction, key: ByteString, entry: Entry): void {
  if (tx.put(ENTRIES, key, entry).version === 1) tx.delete(TOMBSTONES, key);
}

/**
 * The keys must exist. Their deletion is recorded as exactly as there is room for:
 *
 * 1. Usually each key gets its own tombstone.
 * 2. If there are too many, neighbours are merged: `a/1` and `a/2` become the deleted prefix `a/`.
 *    The index of `a/3` may then rise too, which only wakes its queries needlessly.
 * 3. In a full store, where a delete must free space, one tombstone replaces all, and every
 *    prefix's index rises. Logs from before `SINCE.consulDeletedPrefixes` also do this for 2.
 */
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
