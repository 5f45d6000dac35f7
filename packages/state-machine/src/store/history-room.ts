// Without an explicit retention, history may use only the room that nothing else needs.

import { SINCE } from '@lockstep/model';
import type { HistoryTable } from '../records/history.ts';
import type { KeyspaceTable } from '../records/keyspace.ts';
import type { Store } from './store.ts';

/** Old versions per free byte, at the tighter limit. 0 if this history need not give way. */
export function crowding(store: Store, { history, definition }: KeyspaceTable): number {
  if (!history?.oldMemoryBytes || store.meta.featureLevel < SINCE.historyGivesWay) return 0;
  return definition.historyGivesWay?.(store.options) ? oldPerFree(store, history) : 0;
}

export function oldPerFree(store: Store, history: HistoryTable): number {
  const freeMemory = (store.memoryLimitBytes || Number.POSITIVE_INFINITY) - store.memoryBytes;
  return Math.max(
    history.oldBytes / Math.max(1, store.quotaBytes - store.liveBytes),
    history.oldMemoryBytes / Math.max(1, freeMemory),
  );
}
