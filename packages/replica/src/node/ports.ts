// Programs that embed a member get its clock here.
import { randomFillSync } from 'node:crypto';
import { performance } from 'node:perf_hooks';
import type { Clock, Random, Scheduler, Timer } from '@lockstep/model';
import { watchOtherWork } from '@lockstep/model';
import { Pulse } from './pulse.ts';

/** Node fires a timer with a longer delay at once. */
const TIMER_MS_MAX = 2 ** 31 - 1;

/** `setTimeout` for delays of any length. Returns the function that cancels it. */
export function setLongTimer(delayMs: number, callback: () => void): () => void {
  let timer: NodeJS.Timeout;
  const wait = (ms: number): void => {
    timer =
      ms > TIMER_MS_MAX
        ? setTimeout(wait, TIMER_MS_MAX, ms - TIMER_MS_MAX)
        : setTimeout(callback, Math.max(0, ms));
  };
  wait(delayMs);
  return () => clearTimeout(timer);
}

const pulse = new Pulse(() => performance.now());

export const nodeClock: Clock = {
  monotonicMs: () => performance.now(),
  wallMs: () => Date.now(),
  setTimer(delayMs: number, callback: () => void): Timer {
    return { cancel: setLongTimer(delayMs, callback) };
  },
  every: (intervalMs, callback) => pulse.every(intervalMs, callback),
  whileBusy: (callback) => ({ cancel: watchOtherWork(callback) }),
};

/** Random bytes are fetched in bulk: a call takes as long for four bytes as for all of these. */
const POOL_BYTES = 4096;
const pool = Buffer.alloc(POOL_BYTES);
let drawn = POOL_BYTES;

/** Returns the offset of `count` unused bytes in the pool. */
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
