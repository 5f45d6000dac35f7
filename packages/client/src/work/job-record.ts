// A job's record, and what an instance does about it. docs/internals/client.md has the format.
import type { Entry } from '../api.ts';
import { RefusedError } from '../errors.ts';
import { isWhole, jsonOf } from './host.ts';
import { latestDue, type Schedule } from './schedule.ts';

/** With `missed: 'none'`, a run may begin this late. */
const LATE_MS_MAX = 60_000;
/** Work that kills its process each time must not block the later runs. */
const INTERRUPTIONS_MAX = 10;
const BACKOFF_MS_MAX = 600_000;

export interface Job {
  readonly schedule: Schedule;
  readonly missed: 'latest' | 'all' | 'none';
  readonly attempts: number;
  readonly backoffMs: number;
}

export interface Run {
  readonly due: number;
  readonly attempt: number;
  readonly failures: number;
  readonly outcome: 'running' | 'retrying' | 'succeeded' | 'failed' | 'abandoned';
  readonly owner: string;
  readonly token: number;
  readonly startedAt: number;
  readonly endedAt?: number;
}

export interface JobRecord {
  readonly schedule: string;
  /** No time up to this one gets a new run. */
  readonly after: number;
  readonly next: number;
  /** The run that has begun and is not finished, and the one that finished last. */
  readonly run?: Run | undefined;
  readonly last?: Run | undefined;
}

export type Step =
  | { readonly kind: 'wait'; readonly until: number }
  | { readonly kind: 'write'; readonly record: JobRecord }
  | { readonly kind: 'run'; readonly due: number; readonly pauseMs: number };

export function recordOf({ key, value }: Entry): JobRecord {
  const record = jsonOf<JobRecord>(value);
  const { after, next, run } = record ?? {};
  const numbers = run === undefined ? [] : [run?.due, run?.attempt, run?.failures];
  if ([after, next, ...numbers].every(isWhole)) return record as JobRecord;
  throw new RefusedError(
    `${JSON.stringify(key)} is no job's record. Delete it, or rename the job.`,
  );
}

function settled({ schedule }: Job, record: JobRecord | undefined, after: number): JobRecord {
  return { ...record, schedule: schedule.text, after, next: schedule.next(after) };
}

/** `isNew` until the record has had this instance's schedule. Until then, it replaces another. */
export function stepOf(job: Job, record: JobRecord | undefined, now: number, isNew: boolean): Step {
  const settle = (after: number): Step => ({ kind: 'write', record: settled(job, record, after) });
  if (record === undefined) return settle(now);
  const { run } = record;
  if (run !== undefined) {
    if (run.outcome === 'retrying') {
      const pauseMs = Math.min(job.backoffMs * 2 ** Math.min(run.failures - 1, 20), BACKOFF_MS_MAX);
      return { kind: 'run', due: run.due, pauseMs };
    }
    if (run.attempt - run.failures < INTERRUPTIONS_MAX)
      return { kind: 'run', due: run.due, pauseMs: 0 };
    return {
      kind: 'write',
      record: finished(record, { ...run, outcome: 'abandoned', endedAt: now }),
    };
  }
  // The new schedule has missed nothing while the old one was kept.
  if (isNew && record.schedule !== job.schedule.text) {
    return settle(Math.max(record.after, Math.min(now, record.next - 1)));
  }
  const first = job.schedule.next(record.after);
  if (first > now) return { kind: 'wait', until: first };
  const due = job.missed === 'all' ? first : latestDue(job.schedule, first, now);
  if (job.missed === 'none' && now - due > LATE_MS_MAX) return settle(due);
  return { kind: 'run', due, pauseMs: 0 };
}

type Start = Pick<Run, 'due' | 'owner' | 'token' | 'startedAt'>;

export function started(job: Job, record: JobRecord, start: Start): JobRecord {
  const { attempt = 0, failures = 0 } = record.run ?? {};
  const run: Run = { ...start, attempt: attempt + 1, failures, outcome: 'running' };
  return { ...settled(job, record, start.due), run };
}

export function ended(job: Job, record: JobRecord, hasFailed: boolean, now: number): JobRecord {
  const run = { ...record.run!, endedAt: now };
  if (!hasFailed) return finished(record, { ...run, outcome: 'succeeded' });
  const failures = run.failures + 1;
  if (failures < job.attempts) return { ...record, run: { ...run, failures, outcome: 'retrying' } };
  return finished(record, { ...run, failures, outcome: 'failed' });
}

const finished = (record: JobRecord, last: Run): JobRecord => ({ ...record, run: undefined, last });
