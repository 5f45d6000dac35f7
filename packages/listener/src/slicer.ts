import { performance } from 'node:perf_hooks';
import type { Sliced } from '@lockstep/model';
import { TimeSlicer } from './time-slicer.ts';

/** A slicer runs its jobs one after the other, so work that must not wait gets its own. */
export const createSlicer = (): TimeSlicer =>
  new TimeSlicer({
    clock: { monotonicMs: () => performance.now() },
    scheduler: { post: setImmediate },
  });

/** Runs `work` with `run`. An exception rejects the promise, and does not reach the runner. */
export function settled<T>(
  work: Sliced<T>,
  run: (work: Sliced<void>, done: () => void) => void,
): Promise<T> {
  return new Promise((resolve, reject) => {
    function* guarded(): Sliced<void> {
      try {
        resolve(yield* work);
      } catch (error) {
        reject(error);
      }
    }
    run(guarded(), () => {});
  });
}

/** Runs `work` in a slicer of its own. */
export const paced = <T>(work: Sliced<T>): Promise<T> =>
  settled(work, (guarded, done) => createSlicer().run(guarded, done));
