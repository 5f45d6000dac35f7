// The bundle's main program. It runs one seed or replay for each message from its parent.
import { type RunOptions, simulate, unreached } from '@lockstep/simulator';

export interface Trial extends Pick<RunOptions, 'scenario' | 'seed' | 'settings' | 'faults'> {
  /** The name of the mutant to turn on. */
  readonly mutant?: string;
  readonly reaches?: readonly string[];
}

export interface Outcome {
  readonly violation: { readonly invariant: string; readonly message: string } | undefined;
  /** The probes of `reaches` that the run missed. */
  readonly unreached: readonly string[];
  readonly cpuSeconds: number;
}

/** An exception counts as a violation too. */
async function resultOf(trial: Trial): Promise<Omit<Outcome, 'cpuSeconds'>> {
  try {
    const result = await simulate(trial);
    return { violation: result.violation, unreached: unreached(result, trial.reaches ?? []) };
  } catch (error) {
    const message = error instanceof Error ? (error.stack ?? error.message) : String(error);
    return { violation: { invariant: 'exception', message }, unreached: [] };
  }
}

process.on('message', async (trial: Trial) => {
  Object.assign(globalThis, { mutant: trial.mutant });
  const before = process.cpuUsage();
  const result = await resultOf(trial);
  const { user, system } = process.cpuUsage(before);
  process.send?.({ ...result, cpuSeconds: (user + system) / 1e6 } satisfies Outcome);
});
