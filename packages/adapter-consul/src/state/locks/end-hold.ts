import type { ByteString } from '@lockstep/model';
import type { Transaction } from '@lockstep/state-machine';
import { deleteEntries, putEntry } from '../entry-writes.ts';
import { ENTRIES, SESSIONS } from '../keyspaces.ts';
import { holdOf, holdPlaceOf } from './recognize.ts';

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
