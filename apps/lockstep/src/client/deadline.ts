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

/** The system's monotonic clock, which all processes of a machine share. */
export const monotonicMs = (): number => Number(process.hrtime.bigint() / 1000n) / 1000;

/**
 * Asks with a signal that aborts after `ms` milliseconds with a TimeoutError. Unlike
 * `AbortSignal.timeout` it keeps the process alive until then: a fetch whose connection is reset as
 * it opens has nothing else that would, and the process would end in the middle of it, silently.
 */
export async function withDeadline<T>(
  ms: number,
  ask: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const controller = new AbortController();
  const late = new DOMException(`no answer in ${ms} ms`, 'TimeoutError');
  const cancel = setLongTimer(ms, () => controller.abort(late));
  try {
    return await ask(controller.signal);
  } finally {
    cancel();
  }
}
