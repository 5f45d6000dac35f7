import type { Entry } from '@lockstep/raft';

/** At least one entry from `start`, then up to `bytesMax` of data, below `end`. */
export function pageOf(
  entries: readonly Entry[],
  start: number,
  end: number,
  bytesMax: number,
): readonly Entry[] {
  let stop = start + 1;
  let bytes = entries[start]!.data.length;
  while (stop < end) {
    bytes += entries[stop]!.data.length;
    if (bytes > bytesMax) break;
    stop += 1;
  }
  return entries.slice(start, stop);
}
