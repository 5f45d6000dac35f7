// A job's record. The libraries of 0.11.0 read and write it too, and ignore the newer fields.
import { countOf, type Fields, isCount, isFields, listOf, parse, textOf } from './json.ts';

const OUTCOMES = [
  ...(['given', 'running', 'retrying', 'interrupted'] as const),
  ...(['succeeded', 'failed', 'abandoned', 'cancelled'] as const),
];

/** The times of any further stretch run again in their turn. A range adds only one. */
export const RUN_EARLY_MAX = 1000;

/** One due time, through all its attempts. */
export interface Run {
  readonly due: number;
  /** How many attempts have begun. `failures` and `stops` count two of their endings. */
  readonly attempt: number;
  readonly failures: number;
  readonly stops: number;
  readonly outcome: (typeof OUTCOMES)[number];
  /** These describe the newest attempt. */
  readonly owner: string;
  readonly token: number;
  readonly startedAt: number;
  readonly endedAt?: number | undefined;
  readonly error?: string | undefined;
  readonly exitCode?: number | undefined;
  /** An operator asked for it. */
  readonly isManual?: true | undefined;
  /** The rest is only in an unfinished run. The id of the instance that it was given to: */
  readonly instance?: string | undefined;
  /** The cluster time at which `outcome` last changed. */
  readonly since?: number | undefined;
  /** See `Due`. */
  readonly reading?: number | undefined;
  /** From the offer of that instance. */
  readonly attempts?: number | undefined;
  readonly timeLimit?: number | undefined;
}

/** Due times that a restore has skipped, because they may have run since the backup. */
export interface Gap {
  readonly from: number;
  readonly to: number;
}

/** Each time of this schedule from one time to another, ends included. */
export interface Stretch extends Gap {
  readonly schedule: string;
}

export interface JobRecord {
  readonly schedule: string;
  /** No time up to this one gets a new run. */
  readonly after: number;
  readonly next: number;
  /** That of `next`; see `Due`. Only the controller writes it. */
  readonly reading?: number | undefined;
  /** The run that is not finished, and the one that finished last. */
  readonly run?: Run | undefined;
  readonly last?: Run | undefined;
  /** Another unfinished run, which waits for `run`. One of the two is manual. */
  readonly waiting?: Run | undefined;
  readonly gap?: Gap | undefined;
  /** Missed times after `next` that an operator has run, and that the catch-up leaves out. */
  readonly runEarly?: readonly Stretch[] | undefined;
}

function runOf(fields: unknown): Run | undefined {
  if (!isFields(fields)) return undefined;
  const { due, attempt, failures } = fields;
  const outcome = OUTCOMES.find((one) => one === fields.outcome);
  if (!isCount(due) || !isCount(attempt) || !isCount(failures) || !outcome) return undefined;
  return {
    due,
    attempt,
    failures,
    stops: countOf(fields.stops) ?? 0,
    outcome,
    owner: textOf(fields.owner) ?? '',
    token: countOf(fields.token) ?? 0,
    startedAt: countOf(fields.startedAt) ?? due,
    endedAt: countOf(fields.endedAt),
    error: textOf(fields.error),
    exitCode: countOf(fields.exitCode),
    isManual: fields.isManual === true || undefined,
    instance: textOf(fields.instance),
    since: countOf(fields.since),
    reading: countOf(fields.reading),
    attempts: countOf(fields.attempts),
    timeLimit: countOf(fields.timeLimit),
  };
}

export function gapOf(fields: unknown): Gap | undefined {
  const { from, to } = isFields(fields) ? fields : ({} as Fields);
  return isCount(from) && isCount(to) ? { from, to } : undefined;
}

function stretchOf(fields: unknown): Stretch[] {
  const [gap, schedule] = [gapOf(fields), isFields(fields) && fields.schedule];
  return gap && typeof schedule === 'string' ? [{ ...gap, schedule }] : [];
}

/** Undefined for a value of another shape. */
export function jobRecordOf(bytes: Uint8Array): JobRecord | undefined {
  const fields = parse(bytes) ?? {};
  const { schedule, after, next } = fields;
  const [scheduled, manual] = [runOf(fields.run), runOf(fields.manualRun)];
  if (typeof schedule !== 'string' || !isCount(after) || !isCount(next)) return undefined;
  if ((fields.run && !scheduled) || (fields.manualRun && !manual)) return undefined;
  // Only a library of 0.11.0 begins a scheduled run before a manual one is finished.
  const isAhead = scheduled && (scheduled.outcome === 'running' || fields.manualWaits === true);
  const isFirst = manual === undefined || isAhead;
  const [run, waiting] = isFirst ? [scheduled, manual] : [manual, scheduled];
  // A library of 0.11.0 changes `next`, and leaves the old reading. 0 delays no due time.
  const isStale = fields.reading !== undefined && (fields.readingOf ?? next) !== next;
  const reading = isStale ? 0 : countOf(fields.reading);
  const [last, gap] = [runOf(fields.last), gapOf(fields.gap)];
  const early = listOf(fields.runEarly).slice(0, RUN_EARLY_MAX);
  const runEarly = early.length > 0 ? early.flatMap(stretchOf) : undefined;
  return { schedule, after, next, reading, run, waiting, last, gap, runEarly };
}

/** A library of 0.11.0 would set `after` back to a manual run's time, so that run is hidden. */
export function jobRecordFields({ run, waiting, ...rest }: JobRecord): object {
  const [scheduled, manualRun] = run?.isManual ? [waiting, run] : [run, waiting];
  // The report belongs to `run`, so the two must not change places when they are read.
  const manualWaits = waiting?.isManual;
  return { ...rest, readingOf: rest.next, run: scheduled, manualRun, manualWaits };
}
