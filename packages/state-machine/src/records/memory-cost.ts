import type { ByteString } from '@lockstep/model';
import type { AnyKeyspace, LiveRecord } from '../contract.ts';
import { storedText } from './record.ts';

/**
 * The memory overhead of each part of the state, rounded up from what V8 uses. Apply refuses writes
 * by this estimate, never by a measurement, so that all members refuse the same ones. Changing a
 * number therefore needs a new feature level.
 */
export const MEMORY_COST = {
  /** Slot, record, and their entries in the table, the deadline index and the adapter's index. */
  record: 320,
  /** A key with history, live or deleted. */
  historyKey: 200,
  /** The second version of a key makes V8 reserve room for ten. */
  versionList: 160,
  /** Values of old versions are on disk only. */
  version: 56,
  lease: 900,
  waiter: 400,
  /** The queue of each key that a waiter names. */
  waitedKey: 600,
  lockNote: 400,
  fence: 160,
} as const;

export function recordMemory(
  { codec }: AnyKeyspace,
  key: ByteString,
  record: LiveRecord | undefined,
): number {
  if (record === undefined) return 0;
  const text = codec.plain?.memoryBytes && storedText(record);
  if (text !== undefined) return MEMORY_COST.record + key.length + codec.plain!.memoryBytes!(text);
  const { value } = record;
  return MEMORY_COST.record + key.length + (codec.memoryBytes?.(value) ?? codec.sizeBytes(value));
}
