// The thread of `watchForStall`. Processor time and disk traffic also count as progress, so long
// steps need not report any.
import { writeSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { parentPort, workerData } from 'node:worker_threads';
import type { StallWatch } from './stall-limit.ts';

/** A process that was suspended loses only one tick. */
const TICKS = 10;
/** In one tick, timers and progress lines stay below these. */
const BUSY_SHARE = 0.05;
const BUSY_BLOCKS = 128;
const CLEAN_UP_MS = 3000;

const { limitMs, message, signal, steps, exempt } = workerData as StallWatch;
const tickMs = limitMs / TICKS;

/** Grows by at least 1 in a tick with progress. */
function work(): number {
  const { userCPUTime, systemCPUTime, fsRead, fsWrite } = process.resourceUsage();
  const busyTicks = (userCPUTime + systemCPUTime) / 1000 / (BUSY_SHARE * tickMs);
  return Atomics.load(steps, 0) + busyTicks + (fsRead + fsWrite) / BUSY_BLOCKS;
}

async function watch(): Promise<void> {
  for (let idle = 0; idle < TICKS;) {
    const before = work();
    await sleep(tickMs);
    idle = work() - before >= 1 || Atomics.load(exempt, 0) > 0 ? 0 : idle + 1;
  }
  try {
    writeSync(2, `\n${message}\n`);
  } finally {
    // An ordinary exit would wait for the hung call. SIGTERM lets the command remove its files.
    process.kill(process.pid, signal);
    await sleep(CLEAN_UP_MS);
    process.kill(process.pid, 'SIGKILL');
    parentPort?.postMessage('alive');
  }
}

await watch();
