import { performance } from 'node:perf_hooks';
import { setImmediate as nextIteration } from 'node:timers/promises';
import type { Sliced } from '@lockstep/model';

const SLICE_MS = 3;

/** Runs `work`, and lets the event loop serve clients between slices of it. */
export async function paced<T>(work: Sliced<T>): Promise<T> {
  for (let endMs = performance.now() + SLICE_MS; ; ) {
    const step = work.next();
    if (step.done === true) return step.value;
    if (performance.now() < endMs) continue;
    await nextIteration();
    endMs = performance.now() + SLICE_MS;
  }
}

/** Resolves to undefined if `work` takes longer, as it does on a disk that hangs. */
export function within<T>(ms: number, work: Promise<T>): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => resolve(undefined), ms);
    work.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}
