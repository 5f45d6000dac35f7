// The limit on a command's time without progress.
import { Worker } from 'node:worker_threads';
import { LockstepError } from '@lockstep/model';
import { parseDuration } from '../settings/option-value.ts';

const VARIABLE = 'LOCKSTEP_STALL_TIMEOUT';
const DAY_MS = 86_400_000;

/** What `stall-thread.ts` is started with. */
export interface StallWatch {
  readonly limitMs: number;
  readonly message: string;
  readonly signal: NodeJS.Signals;
  /** One counter each: steps that were made, and waits that are exempt now. */
  readonly steps: Int32Array;
  readonly exempt: Int32Array;
}

const steps = new Int32Array(new SharedArrayBuffer(4));
const exempt = new Int32Array(new SharedArrayBuffer(4));

export function stallLimitMs(): number {
  const text = process.env[VARIABLE]?.trim() || '2m';
  const ms = parseDuration(text);
  if (ms !== undefined && ms >= 1000 && ms <= DAY_MS) return ms;
  throw new LockstepError('INVALID_OPTION', VARIABLE, `'${text}'`, 'accepts 1s to 24h');
}

export const describeStall = (cause: string): string =>
  `no progress for ${stallLimitMs() / 1000} s (${VARIABLE}): ${cause}`;

export const noteProgress = (): void => void Atomics.add(steps, 0, 1);

/** Exempts a wait that has a limit of its own, or that is for the user. */
export function unwatched<T>(wait: Promise<T>): Promise<T> {
  Atomics.add(exempt, 0, 1);
  return wait.finally(() => {
    noteProgress();
    Atomics.sub(exempt, 0, 1);
  });
}

/** For a wait on another process. Rejects at the limit, with `cause` in the message. */
export function unlessStalled<T>(wait: Promise<T>, cause: string): Promise<T> {
  let timer: NodeJS.Timeout;
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error(describeStall(cause))), stallLimitMs());
  });
  return Promise.race([wait, late]).finally(() => clearTimeout(timer));
}

/**
 * Ends the process if it makes no progress. A thread does that, because a file call can block the
 * event loop. Returns the function that cancels this.
 */
export function watchForStall(cause: string, signal: NodeJS.Signals = 'SIGTERM'): () => void {
  const message = `lockstep: ${describeStall(cause)}`;
  const workerData: StallWatch = { limitMs: stallLimitMs(), message, signal, steps, exempt };
  const thread = new Worker(new URL('./stall-thread.js', import.meta.url), { workerData });
  // PID 1 ignores the signals that it sends to itself.
  thread.on('message', () => process.exit(1)).unref();
  return () => void thread.terminate();
}
