// The bundle's main program. It runs one seed for each message from its parent.
import { type ScenarioName, simulate } from '@lockstep/simulator';

export interface Trial {
  /** The name of the mutant to turn on. */
  readonly mutant?: string;
  readonly scenario: ScenarioName;
  readonly seed: number;
}

export interface Outcome {
  readonly violation: { readonly invariant: string; readonly message: string } | undefined;
  readonly cpuSeconds: number;
}

/** An exception counts as a violation too. */
async function violationOf({ scenario, seed }: Trial): Promise<Outcome['violation']> {
  try {
    return (await simulate({ scenario, seed })).violation;
  } catch (error) {
    const message = error instanceof Error ? (error.stack ?? error.message) : String(error);
    return { invariant: 'exception', message };
  }
}

process.on('message', async (trial: Trial) => {
  Object.assign(globalThis, { mutant: trial.mutant });
  const before = process.cpuUsage();
  const violation = await violationOf(trial);
  const { user, system } = process.cpuUsage(before);
  process.send?.({ violation, cpuSeconds: (user + system) / 1e6 } satisfies Outcome);
});
