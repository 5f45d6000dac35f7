import { AsyncLocalStorage } from 'node:async_hooks';
import { onTestFinished, vi } from 'vitest';

type Start = (...args: unknown[]) => unknown;

const STARTS = ['setTimeout', 'setInterval', 'setImmediate'] as const;

/**
 * Like `vi.useFakeTimers` until the test ends, but only for timers that this test causes. Unit test
 * files share a worker, so an earlier file's gRPC client may still retry while this test awaits.
 * Its timers stay real, and `vi.getTimerCount()` does not count them.
 */
export function fakeOwnTimers(options: Parameters<typeof vi.useFakeTimers>[0]): void {
  const globals = globalThis as unknown as Record<(typeof STARTS)[number], Start>;
  const isOwn = new AsyncLocalStorage<true>();
  const reals = STARTS.map((name) => globals[name]);
  vi.useFakeTimers(options);
  const fakes = STARTS.map((name) => globals[name]);
  for (const [i, name] of STARTS.entries()) {
    globals[name] = (...args) => (isOwn.getStore() ? fakes : reals)[i]!(...args);
  }
  isOwn.enterWith(true);
  onTestFinished(() => {
    for (const [i, name] of STARTS.entries()) globals[name] = fakes[i]!;
    vi.useRealTimers();
    isOwn.disable();
  });
}
