import type { StateReader } from '../contract.ts';
import type { Store } from './store.ts';

/** Below this share of the memory limit, the data says too little about how much more will fit. */
const MEMORY_SHARE_MIN = 1 / 2;

/**
 * The `liveBytes` at which writes will be refused, or Infinity. The alerts for etcd and Redis know
 * only one limit, so the memory limit is converted to it once that is the nearer one.
 */
export function liveBytesMax(reader: StateReader): number {
  const { store } = reader as StateReader & { store: Store };
  const share = store.memoryBytes / (store.memoryLimitBytes || Number.POSITIVE_INFINITY);
  if (share < MEMORY_SHARE_MIN) return store.quotaBytes;
  return Math.min(store.quotaBytes, Math.ceil(Math.max(1, store.liveBytes) / share));
}

/** The lowest memory limit among the voters, or Infinity. */
export function memoryLimitOf(reader: StateReader): number {
  const { store } = reader as StateReader & { store: Store };
  return store.memoryLimitBytes || Number.POSITIVE_INFINITY;
}
