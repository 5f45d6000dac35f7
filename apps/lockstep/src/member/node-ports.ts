import { randomFillSync } from 'node:crypto';
import { performance } from 'node:perf_hooks';
import type { Clock, Random, Scheduler, Timer } from '@lockstep/model';
import { setLongTimer } from '../client/deadline.ts';

/** The clock of this process: CLOCK_MONOTONIC for durations, the wall clock as data. */
export const nodeClock: Clock = {
  monotonicMs: () => performance.now(),
  wallMs: () => Date.now(),
  setTimer(delayMs: number, callback: () => void): Timer {
    return { cancel: setLongTimer(delayMs, callback) };
  },
};

/** Drawn a page at a time: a call takes as long for four bytes as for all of these. */
const POOL_BYTES = 4096;
const pool = Buffer.alloc(POOL_BYTES);
let drawn = POOL_BYTES;

/** Where the next bytes of the pool are; nobody else ever sees them. */
function draw(count: number): number {
  if (drawn + count > POOL_BYTES) {
    randomFillSync(pool);
    drawn = 0;
  }
  drawn += count;
  return drawn - count;
}

export const nodeRandom: Random = {
  u32: () => pool.readUInt32LE(draw(4)),
  fill(bytes) {
    if (bytes.length > POOL_BYTES) {
      randomFillSync(bytes);
      return;
    }
    const at = draw(bytes.length);
    const secret = pool.subarray(at, at + bytes.length);
    bytes.set(secret);
    secret.fill(0);
  },
};

export const nodeScheduler: Scheduler = {
  post: (callback) => {
    setImmediate(callback);
  },
};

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
