import { getHeapStatistics, setFlagsFromString } from 'node:v8';

/** From one full collection to the next the heap may grow by the larger of these. */
const ROOM_BYTES = 96 * 1024 * 1024;
const ROOM_PERCENT = 25;
const LOOK_MS = 1000;

/**
 * Left alone, V8 lets a heap grow to a multiple of what is alive before it collects. For a large
 * one that is too much: a member with a million locks took 900 MiB, a third of it garbage. For a
 * small one it is too little, since buffers count as growth: the log's newest entries alone had a
 * busy member collect everything twice a second.
 */
export function boundHeapGrowth(): void {
  const look = (): void => {
    const percent = Math.round((100 * ROOM_BYTES) / getHeapStatistics().used_heap_size);
    setFlagsFromString(`--heap-growing-percent=${Math.max(ROOM_PERCENT, percent)}`);
  };
  setInterval(look, LOOK_MS).unref();
}
