const TICKS = 10;

/**
 * Rejects with `late()` after `ms`, unless that is 0. A stall of this process counts as one tick,
 * because the answer may be waiting to be read.
 */
export function withinMs<T>(ms: number, work: Promise<T>, late: () => Error): Promise<T> {
  if (ms === 0) return work;
  return new Promise((resolve, reject) => {
    let ticks = 0;
    const timer = setInterval(() => {
      if (++ticks < TICKS) return;
      clearInterval(timer);
      reject(late());
    }, ms / TICKS);
    work.then(resolve, reject).finally(() => clearInterval(timer));
  });
}

/** Stops waiting for work that cannot be cancelled. */
export function untilAborted<T>(signal: AbortSignal | undefined, work: Promise<T>): Promise<T> {
  if (signal === undefined) return work;
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(signal.reason);
    if (signal.aborted) abort();
    signal.addEventListener('abort', abort, { once: true });
    work.then(resolve, reject).finally(() => signal.removeEventListener('abort', abort));
  });
}
