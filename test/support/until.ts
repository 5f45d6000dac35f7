import { isLong } from './rounds.ts';

const INTERVAL_MS = 20;
/** Polls cost both sides time, so they slow down. Long runs measure times, so theirs do not. */
const INTERVAL_MAX_MS = isLong ? INTERVAL_MS : 100;

/** Polls a condition of another process, which no event announces; fails with a reason. */
export async function until(
  condition: () => Promise<boolean> | boolean,
  withinMs: number,
  describe: () => string = () => 'condition',
): Promise<void> {
  const end = performance.now() + withinMs;
  for (let ms = INTERVAL_MS; !(await condition()); ms = Math.min(1.2 * ms, INTERVAL_MAX_MS)) {
    if (performance.now() > end) throw new Error(`not within ${withinMs} ms: ${describe()}`);
    await new Promise((resolve) => setTimeout(resolve, ms));
  }
}

/** Lets time pass where the passing of time is what is tested (a lease, a pause). */
export const pass = (ms: number): Promise<void> =>
  new Promise((resolve) => setTimeout(resolve, ms));
