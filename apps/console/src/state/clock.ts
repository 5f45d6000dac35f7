import { Store, useStore } from './store.ts';

const TICK_MS = 250;

const clock = new Store();
setInterval(() => clock.changedByNextFrame(), TICK_MS);

/** Returns `performance.now()`, and renders the calling component four times a second. */
export function useNow(): number {
  useStore(clock);
  return performance.now();
}
