// Without an explicit retention, history may use only the room that nothing else needs.

import type { Revision } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import type { AnyKeyspace, StateReader, Transaction } from '../contract.ts';
import type { CompactedChanges, CompactedWatch, HistoryTable } from '../records/history.ts';
import type { KeyspaceTable } from '../records/keyspace.ts';
import type { Store } from './store.ts';

/** Old versions per free byte, at the tighter limit. 0 if this history need not give way. */
export function crowding(store: Store, { history, definition }: KeyspaceTable): number {
  if (!history?.oldMemoryBytes || store.meta.featureLevel < SINCE.historyGivesWay) return 0;
  return definition.historyGivesWay?.(store.options) ? oldPerFree(store, history) : 0;
}

function oldPerFree(store: Store, history: HistoryTable): number {
  const freeMemory = (store.memoryLimitBytes || Number.POSITIVE_INFINITY) - store.memoryBytes;
  return Math.max(
    history.oldBytes / Math.max(1, store.quotaBytes - store.liveBytes),
    history.oldMemoryBytes / Math.max(1, freeMemory),
  );
}

const storeOf = (reader: StateReader): Store => (reader as StateReader & { store: Store }).store;

const historyOf = (reader: StateReader, keyspace: AnyKeyspace): HistoryTable =>
  storeOf(reader).table(keyspace).history!;

/** Like `crowding`, but also for a history with an explicit retention. */
export const oldBytesPerFreeByte = (reader: StateReader, keyspace: AnyKeyspace): number =>
  oldPerFree(storeOf(reader), historyOf(reader, keyspace));

/** Like `tx.compact`, but quiet watchers go on. The transaction must not be undone afterwards. */
export function compactAutomatically(tx: Transaction, keyspace: AnyKeyspace, to: Revision): void {
  const before = tx.compactedRevision(keyspace);
  tx.compact(keyspace, to);
  historyOf(tx, keyspace).markAutomatic(before);
}

export const compactedChanges = (
  reader: StateReader,
  keyspace: AnyKeyspace,
  watch: CompactedWatch,
): CompactedChanges | undefined => historyOf(reader, keyspace).compactedChanges(watch);
