// Most test code runs too briefly for V8 11's optimizer to repay its own work. These flags are for
// Vitest's workers on Node.js 20. Long runs keep the defaults.
import { isLong } from './rounds.ts';

const isTuned = process.versions.v8.startsWith('11.') && !isLong;

export const OPTIMIZE_LATER: readonly string[] = isTuned
  ? [
      '--ticks-before-optimization=12',
      '--max-bytecode-size-for-early-opt=0',
      // As in every member: see packages/replica/src/node/optimizer.ts.
      '--no-turbo-move-optimization',
    ]
  : [];

export const COLLECT_LESS: readonly string[] = isTuned
  ? ['--min-semi-space-size=32', '--max-semi-space-size=32']
  : [];
