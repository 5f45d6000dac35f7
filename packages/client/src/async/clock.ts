// Leases run out in real time, also while a test fakes the global timers. So the client takes
// Node's own functions, once, and uses no others.
import { performance } from 'node:perf_hooks';
import { clearInterval, clearTimeout, setImmediate, setInterval, setTimeout } from 'node:timers';

export const clock = {
  now: (): number => performance.now(),
  setTimeout,
  clearTimeout,
  setInterval,
  clearInterval,
  setImmediate,
};
