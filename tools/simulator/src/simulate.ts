import { ArchiveRun, isArchiveSeed } from './archive/run.ts';
import { isCallerSeed, runCallers } from './callers/run.ts';
import { type RunOptions, type RunResult, runSeed } from './run.ts';

/** Only such a run can be shrunk, or written to a replay file. */
export const hasFaultScript = (seed: number): boolean =>
  !isCallerSeed(seed) && !isArchiveSeed(seed);

/** Runs the kind of simulation that the seed stands for. A replay file brings its own script. */
export async function simulate(options: RunOptions): Promise<RunResult> {
  if (options.faults !== undefined || hasFaultScript(options.seed)) return runSeed(options);
  return isCallerSeed(options.seed) ? runCallers(options) : new ArchiveRun(options).run();
}
