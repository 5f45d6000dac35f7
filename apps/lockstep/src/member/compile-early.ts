import { setFlagsFromString } from 'node:v8';

/** The cheap middle tier, Maglev, comes early, so the costly top tier can wait. */
const EARLY_MAGLEV: readonly string[] = [
  '--invocation-count-for-maglev=50',
  '--minimum-invocations-after-ic-update=30',
  '--invocation-count-for-turbofan=10000',
];

/**
 * Maglev's thread frees a finished job only when no other job waits. A member that restarts under
 * load queues many at once, so their memory would pile up outside the heap, and stay resident.
 * With this flag the main thread frees each job as it installs the code.
 */
const FREE_FINISHED_JOBS = '--no-maglev-destroy-on-background';

/** By V8 version, because the flags differ and V8 prints an error for an unknown one. */
const FLAGS: Readonly<Record<string, readonly string[]>> = {
  // Node.js 20
  '11.3': ['--interrupt-budget=8000'],
  // Node.js 22
  '12.4': ['--invocation-count-for-turbofan=400', '--minimum-invocations-after-ic-update=100'],
  // Node.js 24
  '13.6': [...EARLY_MAGLEV, FREE_FINISHED_JOBS],
  // Node.js 26
  '14.6': [...EARLY_MAGLEV, FREE_FINISHED_JOBS],
};

const flagsHere = (): readonly string[] => FLAGS[process.versions.v8.split('.', 2).join('.')] ?? [];

/**
 * V8 optimizes a function after a few thousand calls. With few clients, much of a member's code
 * runs once for each commit, so a restarted member would stay slow for thousands of commits. This
 * lowers the threshold to about an eighth.
 */
export function compileEarly(): void {
  for (const flag of flagsHere()) setFlagsFromString(flag);
}

/**
 * For a command that runs for about a second. The top tier's code would come too late to repay its
 * cost, which delays the command where no core is idle. Longer runs still reach that tier.
 */
export function deferTopTier(): void {
  const hasMaglev = EARLY_MAGLEV.every((flag) => flagsHere().includes(flag));
  if (hasMaglev) setFlagsFromString('--invocation-count-for-turbofan=100000');
}
