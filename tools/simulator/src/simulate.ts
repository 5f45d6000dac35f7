import type { BackupFault } from './archive/plan.ts';
import { ArchiveRun } from './archive/run.ts';
import type { AimedFault } from './callers/aimed-faults.ts';
import { runCallers } from './callers/run.ts';
import type { Defects } from './defects.ts';
import type { Fault, FaultKind } from './faults/fault.ts';
import type { AnyFault, RunResult } from './result.ts';
import { runCluster } from './run.ts';
import { SCENARIOS, type ScenarioName, scenarioOf } from './scenarios.ts';
import type { Settings } from './settings.ts';
import { World } from './world.ts';

export interface RunOptions {
  readonly seed: number;
  readonly scenario?: ScenarioName;
  readonly trace?: (line: string) => void;
  readonly defects?: Defects;
  /** Allows only these faults. By default the seed chooses. */
  readonly kinds?: readonly FaultKind[];
  /** Changes what the seed draws, for tests. */
  readonly adjust?: (settings: Settings) => Settings;
  /** Applies the whole log once more at the end. */
  readonly replaysLog?: boolean;
  /** Replaces the settings that the seed draws. */
  readonly settings?: Settings;
  /** Replaces the fault script that the seed draws. */
  readonly faults?: readonly AnyFault[];
}

/** Runs any scenario or replay. By default the seed draws the scenario. */
export async function simulate(given: RunOptions): Promise<RunResult> {
  const options = { scenario: scenarioOf(given.seed), ...given };
  const [world, settings, faults] = draw(options);
  if (settings.backup === undefined) return runSeed(options);
  return new ArchiveRun(world, settings, faults as readonly BackupFault[]).run();
}

/** Runs without promises, which only a backup needs. The default scenario is `mixed`. */
export function runSeed(options: RunOptions): RunResult {
  const [world, settings, faults] = draw(options);
  if (settings.backup !== undefined) throw new Error('a run with a backup needs `simulate`');
  return settings.callers === undefined
    ? runCluster(world, settings, faults as readonly Fault[], options)
    : runCallers(world, settings, faults as readonly AimedFault[] | undefined);
}

function draw(options: RunOptions): [World, Settings, readonly AnyFault[] | undefined] {
  const world = new World(options.seed, options.trace);
  const scenario = SCENARIOS[options.scenario ?? 'mixed'];
  const drawn = options.settings ?? scenario.settings(world);
  const settings = options.adjust?.(drawn) ?? drawn;
  return [world, settings, options.faults ?? scenario.faults(world, settings, options.kinds)];
}
