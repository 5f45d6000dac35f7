import { getHeapStatistics, setFlagsFromString } from 'node:v8';

/** Between two full collections, the heap may grow by the larger of these. */
const ROOM_BYTES = 64 * 1024 * 1024;
const ROOM_PERCENT = 20;
const LOOK_MS = 1000;

/**
 * By default V8 lets the heap grow to a multiple of its live size before it collects. That wastes
 * hundreds of MiB in a large heap. In a small heap it collects too often, because buffers count
 * as growth.
 */
export function boundHeapGrowth(): void {
  const look = (): void => {
    const percent = Math.round((100 * ROOM_BYTES) / getHeapStatistics().used_heap_size);
    setFlagsFromString(`--heap-growing-percent=${Math.max(ROOM_PERCENT, percent)}`);
  };
  setInterval(look, LOOK_MS).unref();
}

/**
 * If most objects of one literal survive a collection, V8 allocates all later ones in the old
 * generation. A burst of requests that wait for their commit is enough. From then on, each dead
 * request keeps its young objects alive, until the next full collection.
 */
export function allocateYoung(): void {
  setFlagsFromString('--no-allocation-site-pretenuring');
}
