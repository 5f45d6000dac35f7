import type { BackupFault } from './archive/plan.ts';
import type { AimedFault } from './callers/aimed-faults.ts';
import type { Fault } from './faults/fault.ts';
import type { Settings } from './settings.ts';
import type { Violation, World } from './world.ts';

/** A run's faults are all of one of these types. Its settings say which. */
export type AnyFault = Fault | AimedFault | BackupFault;

export interface RunResult {
  readonly seed: number;
  readonly verdict: 'passed' | 'failed';
  readonly violation: Violation | undefined;
  /** Hash of the trace. Equal seed, settings and script give the same hash on any machine. */
  readonly digest: number;
  readonly events: number;
  readonly virtualMs: number;
  readonly counts: ReadonlyMap<string, number>;
  /** How often each coverage probe was reached. */
  readonly marks: ReadonlyMap<string, number>;
  /** Faults that struck, by kind. */
  readonly struck: ReadonlyMap<string, number>;
  readonly settings: Settings;
  readonly faults: readonly AnyFault[];
}

type Observed = Pick<RunResult, 'counts' | 'marks' | 'struck' | 'settings' | 'faults'>;

export function resultOf(world: World, observed: Observed): RunResult {
  const { seed, violation, digest, events, nowMs: virtualMs } = world;
  const verdict = violation === undefined ? 'passed' : 'failed';
  return { seed, verdict, violation, digest, events, virtualMs, ...observed };
}

/** The probes that the run has not reached. A count or a kind of fault serves as a probe too. */
export const unreached = (
  { marks, counts, struck }: RunResult,
  probes: readonly string[],
): string[] => probes.filter((name) => !(marks.get(name) || counts.get(name) || struck.get(name)));
