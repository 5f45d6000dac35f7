import type { StateReader } from '../contract.ts';

/** Below this share of the memory limit, the data says too little about how much more will fit. */
const MEMORY_SHARE_MIN = 1 / 2;

/**
 * The `liveBytes` at which writes will be refused, or Infinity. The alerts for etcd and Redis know
 * only one limit, so the memory limit is converted to it once that is the nearer one.
 */
export function liveBytesMax(reader: StateReader): number {
  const share = reader.memoryBytes / (reader.memoryLimitBytes || Number.POSITIVE_INFINITY);
  if (share < MEMORY_SHARE_MIN) return reader.quotaBytes;
  return Math.min(reader.quotaBytes, Math.ceil(Math.max(1, reader.liveBytes) / share));
}

/** The lowest memory limit among the voters, or Infinity. */
export function memoryLimitOf(reader: StateReader): number {
  return reader.memoryLimitBytes || Number.POSITIVE_INFINITY;
}
