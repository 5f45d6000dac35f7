import { performance } from 'node:perf_hooks';
import { TimeSlicer } from '@lockstep/listener';

/** A slicer runs its jobs one after the other, so work that must not wait gets its own. */
export const createSlicer = (): TimeSlicer =>
  new TimeSlicer({
    clock: { monotonicMs: () => performance.now() },
    scheduler: { post: setImmediate },
  });
