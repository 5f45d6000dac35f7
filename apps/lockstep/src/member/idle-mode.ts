// V8 returns memory when a program allocates next to nothing. A member's periodic checks allocate
// just too much for that, so it would keep the garbage of its start or of a burst.
import { setFlagsFromString } from 'node:v8';
import type { Clock, Revision } from '@lockstep/model';
import { every } from '@lockstep/model/internal';

const CHECK_MS = 1000;
/** A smaller heap must grow again, so a pause between bursts does not count. */
const IDLE_CHECKS = 30;
/** Reads create no revision, so an idle member must also use less than this part of a core. */
const IDLE_SHARE = 0.05;

/** Node.js 24. V8 prints an error for a flag that it does not know. */
const V8_VERSION = '13.6.';

function processorMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

interface Runtime {
  readonly v8: string;
  processorMs(): number;
  setFlags(flags: string): void;
}

const RUNTIME: Runtime = { v8: process.versions.v8, processorMs, setFlags: setFlagsFromString };

/** Has V8 return memory while the member is idle. */
export function followIdleness(
  clock: Clock,
  revision: () => Revision,
  runtime: Runtime = RUNTIME,
): { close(done: () => void): void } {
  if (!runtime.v8.startsWith(V8_VERSION)) return { close: (done) => done() };
  let last = { revision: revision(), ms: runtime.processorMs() };
  let quietChecks = 0;
  const timer = every(clock, CHECK_MS, () => {
    const now = { revision: revision(), ms: runtime.processorMs() };
    const isQuiet = now.revision === last.revision && now.ms - last.ms < IDLE_SHARE * CHECK_MS;
    const wasIdle = quietChecks >= IDLE_CHECKS;
    quietChecks = isQuiet ? quietChecks + 1 : 0;
    const isIdle = quietChecks >= IDLE_CHECKS;
    if (isIdle !== wasIdle) runtime.setFlags(`--${isIdle ? '' : 'no-'}memory-saver-mode`);
    last = now;
  });
  return {
    close(done) {
      timer.cancel();
      done();
    },
  };
}
