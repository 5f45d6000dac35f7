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

/** V8 prints an error for an unknown flag, and a later Node.js may have other ones. */
const HAS_THESE_FLAGS = process.versions.v8.startsWith('14.');

/**
 * V8 optimizes a function after a few thousand calls. With few clients, much of a member's code
 * runs once for each commit, so a restarted member would stay slow for thousands of commits. This
 * lowers the threshold to about an eighth.
 */
export function compileEarly(): void {
  if (!HAS_THESE_FLAGS) return;
  for (const flag of [...EARLY_MAGLEV, FREE_FINISHED_JOBS]) setFlagsFromString(flag);
}

/**
 * For a command that runs for about a second. The top tier's code would come too late to repay its
 * cost, which delays the command where no core is idle. Longer runs still reach that tier.
 */
export function deferTopTier(): void {
  if (HAS_THESE_FLAGS) setFlagsFromString('--invocation-count-for-turbofan=100000');
}
