import type { Scheduler } from '@lockstep/model';
import { NONE, withItem } from '@lockstep/model';

export { nodeClock, nodeRandom, nodeScheduler } from '@lockstep/replica/node/ports';

let soon: readonly (() => void)[] = NONE;
let isRunning = false;

/**
 * The adapters' scheduler. A posted callback runs on the next tick, so an iteration's replies are
 * sent before the event loop polls sockets again. Anything that callback posts waits for the next
 * iteration, so sliced work cannot starve I/O.
 */
export const adapterScheduler: Scheduler = {
  post: (callback) => {
    if (isRunning) setImmediate(callback);
    else {
      if (soon.length === 0) process.nextTick(runSoon);
      soon = withItem(soon, callback);
    }
  },
};

function runSoon(): void {
  const callbacks = soon;
  soon = NONE;
  isRunning = true;
  for (let at = 0; at < callbacks.length; at++) callbacks[at]!();
  isRunning = false;
}
