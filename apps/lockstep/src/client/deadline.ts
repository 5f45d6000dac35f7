import { setLongTimer } from '@lockstep/replica/node/ports';

export { monotonicMs } from './monotonic.ts';

/**
 * Runs `ask` with a signal that aborts with a TimeoutError after `ms`. Unlike
 * `AbortSignal.timeout`, the timer keeps the process alive. Otherwise a fetch whose connection is
 * reset while it opens would let the process exit silently.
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
