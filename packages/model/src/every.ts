import type { Clock, Timer } from './ports.ts';

/** `Clock.every`, or a chain of timers for a clock that lacks it. */
export function every(clock: Clock, intervalMs: number, callback: () => void): Timer {
  if (clock.every !== undefined) return clock.every(intervalMs, callback);
  const fire = (): void => {
    timer = clock.setTimer(intervalMs, fire);
    callback();
  };
  let timer = clock.setTimer(intervalMs, fire);
  return { cancel: () => timer.cancel() };
}
