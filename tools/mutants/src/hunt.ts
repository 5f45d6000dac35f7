import { type ScenarioName, simulate } from '@lockstep/simulator';

/** The result that a search sends to its parent process. */
export interface Catch {
  readonly kind: 'caught';
  readonly seed: number;
  readonly invariant: string;
  readonly message: string;
  readonly cpuSeconds: number;
}

export interface Miss {
  readonly kind: 'missed';
  /** Seeds that found nothing. */
  readonly seeds: number;
  readonly cpuSeconds: number;
}

/**
 * The bundle's main program. Runs seeds until one fails, the range ends or the CPU time is spent.
 * Arguments: scenario, first and last seed, CPU seconds, and any invariants that alone count.
 */
async function hunt(args: readonly string[]): Promise<Catch | Miss> {
  const [scenario, first = '1', last = first, seconds = '600', ...invariants] = args;
  let seeds = 0;
  for (let seed = Number(first); seed <= Number(last); seed++) {
    if (cpuSeconds() > Number(seconds)) break;
    const found = await violationOf(scenario as ScenarioName, seed);
    const counts = invariants.length === 0 || invariants.includes(found?.invariant ?? '');
    if (found !== undefined && counts)
      return { kind: 'caught', seed, ...found, cpuSeconds: cpuSeconds() };
    seeds += 1;
  }
  return { kind: 'missed', seeds, cpuSeconds: cpuSeconds() };
}

/** An exception counts as a violation too. */
async function violationOf(
  scenario: ScenarioName,
  seed: number,
): Promise<Pick<Catch, 'invariant' | 'message'> | undefined> {
  try {
    const { violation } = await simulate({ scenario, seed });
    return violation && { invariant: violation.invariant, message: violation.message };
  } catch (error) {
    const message = error instanceof Error ? (error.stack ?? error.message) : String(error);
    return { invariant: 'exception', message };
  }
}

/** CPU time of all threads since the process started. */
function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6;
}

process.send?.(await hunt(process.argv.slice(2)));
