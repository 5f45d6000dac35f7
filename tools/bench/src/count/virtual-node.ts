// Makes this process repeatable: its time moves only on request, and its random numbers are seeded.
import crypto from 'node:crypto';
import { EventEmitter } from 'node:events';
import { syncBuiltinESMExports } from 'node:module';
import { performance } from 'node:perf_hooks';
import timers from 'node:timers/promises';
import threads from 'node:worker_threads';

const EPOCH_MS = 1_800_000_000_000;

let nowMs = 0.5;
/** By their delay, as in Node.js, so that each set is in order. */
const waiting = new Map<number, Set<VirtualTimer>>();
let earliestMs = Number.POSITIVE_INFINITY;

class VirtualTimer {
  readonly run: () => void;
  readonly delayMs: number;
  readonly repeats: boolean;
  dueMs = 0.5;

  constructor(run: () => void, delayMs: number, repeats: boolean) {
    this.run = run;
    this.delayMs = Math.max(1, Math.trunc(delayMs) || 1);
    this.repeats = repeats;
    this.refresh();
  }

  refresh(): this {
    this.close();
    this.dueMs = nowMs + this.delayMs;
    earliestMs = Math.min(earliestMs, this.dueMs);
    waiting.set(this.delayMs, (waiting.get(this.delayMs) ?? new Set()).add(this));
    return this;
  }

  close(): void {
    waiting.get(this.delayMs)?.delete(this);
  }

  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }
}

/** Lets time pass, and runs the timers that become due. */
export function advance(ms: number): void {
  nowMs += ms;
  if (nowMs < earliestMs) return;
  earliestMs = Number.POSITIVE_INFINITY;
  for (const [delayMs, list] of waiting) {
    for (const timer of list) {
      if (timer.dueMs > nowMs) {
        earliestMs = Math.min(earliestMs, timer.dueMs);
        break;
      }
      if (timer.repeats) timer.refresh();
      else timer.close();
      timer.run();
    }
    if (list.size === 0) waiting.delete(delayMs);
  }
}

const starter =
  (repeats: boolean) =>
  (run: (...args: unknown[]) => void, ms = 1, ...args: unknown[]): VirtualTimer =>
    new VirtualTimer(args.length === 0 ? run : () => run(...args), ms, repeats);
const clear = (timer?: VirtualTimer): void => timer?.close();

Object.assign(globalThis, {
  setTimeout: starter(false),
  setInterval: starter(true),
  clearTimeout: clear,
  clearInterval: clear,
});
Object.assign(timers, {
  setTimeout: (ms: number, value: unknown) => new Promise((done) => setTimeout(done, ms, value)),
});

// The real clocks are still read, so that reading them has its cost.
const realNow = performance.now.bind(performance);
const realDate = Date.now;
performance.now = () => 0 * realNow() + nowMs;
Date.now = () => 0 * realDate() + EPOCH_MS + Math.floor(nowMs);
performance.eventLoopUtilization = () => ({ idle: nowMs, active: 0, utilization: 0 });

const stream = crypto.createCipheriv('aes-128-ctr', Buffer.alloc(16), Buffer.alloc(16));
const randomBytes = (count: number): Buffer => stream.update(Buffer.alloc(count));
Object.assign(crypto, {
  randomBytes,
  randomFillSync(bytes: Uint8Array, at = 0, count = bytes.length - at): Uint8Array {
    bytes.set(randomBytes(count), at);
    return bytes;
  },
  randomUUID: () => `00000000-0000-4000-8000-${randomBytes(6).toString('hex')}`,
});

// A member's only thread watches its start, in real time.
Object.assign(threads, {
  Worker: class extends EventEmitter {
    unref(): void {}
    terminate(): void {}
  },
});

syncBuiltinESMExports();
