// V8 returns memory when a program allocates next to nothing. A member's periodic checks allocate
// just too much for that, so it would keep the garbage of its start or of a burst.
import { setFlagsFromString } from 'node:v8';
import type { Clock, Revision } from '@lockstep/model';
import { every } from '@lockstep/model/internal';

const CHECK_MS = 1000;
/** Reads create no revision, so an idle member must also use less than this part of a core. */
const IDLE_SHARE = 0.05;

/** Node.js 24. V8 prints an error for a flag that it does not know. */
const V8_VERSION = '13.6.';

function processorMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

/** Has V8 return memory while the member is idle. */
export function followIdleness(
  clock: Clock,
  revision: () => Revision,
): { close(done: () => void): void } {
  if (!process.versions.v8.startsWith(V8_VERSION)) return { close: (done) => done() };
  let last = { revision: revision(), ms: processorMs() };
  let wasIdle = false;
  const timer = every(clock, CHECK_MS, () => {
    const now = { revision: revision(), ms: processorMs() };
    const isIdle = now.revision === last.revision && now.ms - last.ms < IDLE_SHARE * CHECK_MS;
    if (isIdle !== wasIdle) setFlagsFromString(`--${isIdle ? '' : 'no-'}memory-saver-mode`);
    [last, wasIdle] = [now, isIdle];
  });
  return {
    close(done) {
      timer.cancel();
      done();
    },
  };
}
