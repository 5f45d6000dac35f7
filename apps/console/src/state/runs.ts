// What stands out among a job's attempts.
import type { AttemptView, JobDetails } from '@lockstep/admin/api';

/** An attempt is slow if it takes this many times the median, and also this much longer. */
const SLOW_FACTOR = 2;
const SLOW_EXTRA_MS = 1000;
/** Fewer successes say little about what is usual. */
const SUCCESSES_MIN = 3;

export interface Attempt extends Omit<AttemptView, 'outcome'> {
  /** It stays the same when the attempt ends. */
  readonly id: string;
  readonly outcome: AttemptView['outcome'] | 'running';
  readonly ms: number;
  readonly isSlow: boolean;
}

export interface Runs {
  /** The newest first. One that goes on has its duration so far. */
  readonly attempts: readonly Attempt[];
  /** Of the successes. */
  readonly medianMs: number | undefined;
}

const msOf = ({ startedAt, endedAt }: Pick<Attempt, 'startedAt' | 'endedAt'>): number =>
  Math.max(0, endedAt - startedAt);

export function runsOf({ history, run, now }: Pick<JobDetails, 'history' | 'run' | 'now'>): Runs {
  const successes = history.filter(({ outcome }) => outcome === 'succeeded').map(msOf);
  const middle = successes.sort((a, b) => a - b)[Math.floor((successes.length - 1) / 2)];
  const medianMs = successes.length < SUCCESSES_MIN ? undefined : middle;
  const limitMs =
    medianMs === undefined ? Infinity : Math.max(SLOW_FACTOR * medianMs, medianMs + SLOW_EXTRA_MS);
  const open: Omit<Attempt, 'id' | 'ms' | 'isSlow'>[] = [];
  if (run?.outcome === 'running') {
    // The run's error is that of an earlier attempt.
    const { due, attempt, owner, token = 0, startedAt, isManual } = run;
    open.push({
      due,
      attempt,
      owner,
      token,
      startedAt,
      isManual,
      endedAt: now,
      outcome: 'running',
    });
  }
  const attempts = [...open, ...history].map((one) => ({
    ...one,
    id: `${one.due}-${one.attempt}-${one.token}`,
    ms: msOf(one),
    isSlow: msOf(one) > limitMs,
  }));
  return { attempts, medianMs };
}

export const isNotable = ({ outcome, isSlow }: Attempt): boolean =>
  isSlow || (outcome !== 'succeeded' && outcome !== 'running');
