import { isLong } from './rounds.ts';

/**
 * For unit and simulation tests. Most test code runs too briefly for V8's top tier to
 * repay its own work. Members in processes of their own, and long runs, keep their defaults.
 */
export const WORKER_FLAGS: readonly string[] = isLong
  ? []
  : [
      '--invocation-count-for-turbofan=60000',
      '--min-semi-space-size=32',
      '--max-semi-space-size=32',
    ];
