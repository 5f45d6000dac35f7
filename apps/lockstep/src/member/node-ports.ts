import type { Scheduler } from '@lockstep/model';

export { nodeClock, nodeRandom, nodeScheduler } from '@lockstep/replica/node/ports';

let soon: (() => void)[] = [];
let isRunning = false;

/**
 * For the doors: what a call-back posts runs right behind it, so that a turn's replies leave
 * before the event loop looks at its sockets again. What is posted by that waits for the next
 * round of the loop: work done piece by piece must let others pass.
 */
export const doorScheduler: Scheduler = {
  post: (callback) => {
    if (isRunning) setImmediate(callback);
    else if (soon.push(callback) === 1) process.nextTick(runSoon);
  },
};

function runSoon(): void {
  const callbacks = soon;
  soon = [];
  isRunning = true;
  for (const callback of callbacks) callback();
  isRunning = false;
}
