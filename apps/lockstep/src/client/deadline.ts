import { setLongTimer } from '@lockstep/replica/node/ports';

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
