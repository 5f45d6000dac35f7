// Leases run out in real time, also while a test fakes the timers. So the client takes Node's own
// functions, once, and uses no others.
import { performance } from 'node:perf_hooks';
import { clearInterval, clearTimeout, setImmediate, setInterval, setTimeout } from 'node:timers';

/**
 * A test may load the client after it has faked `node:timers`. The fakes of Sinon and Vitest
 * refer to their clock, which keeps each original.
 */
function original<Timer extends object>(name: string, timer: Timer): Timer {
  return (timer as { clock?: Record<string, Timer> }).clock?.[`_${name}`] ?? timer;
}

// The fakes of node:test are bound private methods, and their originals are out of reach.
if ([setTimeout, setInterval, setImmediate].some(({ name }) => name.startsWith('bound #'))) {
  process.emitWarning(
    '@lockstep/client was loaded under mock timers, so it may hang or stop renewing its locks. ' +
      'Import it before you call mock.timers.enable().',
    { code: 'LOCKSTEP_FAKE_TIMERS' },
  );
}

/** Sinon replaces the global `performance`, and also overrides `now` on Node's own object. */
function now(): number {
  if (globalThis.performance === performance) return performance.now();
  return (Object.getPrototypeOf(performance).now ?? performance.now).call(performance);
}

export const clock = {
  now,
  setTimeout: original('setTimeout', setTimeout),
  clearTimeout: original('clearTimeout', clearTimeout),
  setInterval: original('setInterval', setInterval),
  clearInterval: original('clearInterval', clearInterval),
  setImmediate: original('setImmediate', setImmediate),
};
