import { TIMER_MS_MAX } from '../arguments.ts';
import { clock } from './clock.ts';
import type { Signal } from './trigger.ts';

export type Cleanup = () => void;

/** Calls `listener` when the signal fires, or at once if it has fired. */
export function onAbort(signal: Signal | undefined, listener: () => void): Cleanup {
  if (signal?.aborted) listener();
  else signal?.addEventListener('abort', listener);
  return () => signal?.removeEventListener('abort', listener);
}

/**
 * Waits until `subscribe` calls `wake`, for at most `ms`. Rejects when `wake` is given an error or
 * the signal fires. The cleanups that `subscribe` returns run in every case.
 */
export async function waitFor(
  ms: number,
  signal: Signal | undefined,
  subscribe: (wake: (error?: unknown) => void) => Cleanup[] = () => [],
): Promise<void> {
  signal?.throwIfAborted();
  const cleanups: Cleanup[] = [];
  try {
    await new Promise<void>((resolve, reject) => {
      if (ms !== Infinity) {
        const timer = clock.setTimeout(resolve, Math.max(1, Math.min(Math.ceil(ms), TIMER_MS_MAX)));
        cleanups.push(() => clock.clearTimeout(timer));
      }
      cleanups.push(onAbort(signal, () => reject(signal?.reason)));
      cleanups.push(...subscribe((error) => (error === undefined ? resolve() : reject(error))));
    });
  } finally {
    for (const cleanup of cleanups) cleanup();
  }
}

/** Waits until the promise settles either way, for at most `ms`. */
export function settled(promise: Promise<unknown>, ms: number, signal?: Signal): Promise<void> {
  return waitFor(ms, signal, (wake) => {
    const done = (): void => wake();
    promise.then(done, done);
    return [];
  });
}
