// One job during a step. The step's rules change it in turn, and the difference is then written.
import type { ByteString } from '@lockstep/model';
import type { JobControl } from '../formats/job-control.ts';
import type { Attempt } from '../formats/job-history.ts';
import type { JobRecord, Run } from '../formats/job-record.ts';
import type { JobReport } from '../formats/job-report.ts';
import type { Folder } from '../formats/keys.ts';
import type { JobTerms, Offer } from '../formats/offers.ts';
import type { Keys, Now } from '../store.ts';
import { type Due, dueAfter, dueAt, type Schedule } from '../time/schedule.ts';
import type { Reported } from './backlog.ts';
import type { Fleet } from './fleet.ts';

export interface Draft {
  readonly folder: Folder;
  readonly keys: Keys;
  readonly now: Now;
  readonly fleet: Fleet;
  /** The live instances, the oldest first, and those of them that are not drained. */
  readonly offers: readonly Offer<JobTerms>[];
  readonly available: readonly Offer<JobTerms>[];
  /** If the report has waited for this step. */
  readonly reported: Reported | undefined;
  record: JobRecord;
  control: JobControl;
  /** Without it, the instance can neither begin nor end the run. */
  report: JobReport | undefined;
  /** `kept` while the run's instance has an order. An offer gets a new one. */
  order: 'kept' | Offer<JobTerms> | undefined;
  /** For the history. */
  ended?: Attempt;
  /** The key of the running attempt's hold. */
  lock?: ByteString | undefined;
  /** The owner of an order that has not begun, if its reports may wait until `wake`. */
  awaited?: string | undefined;
  wake: { wall?: number; steady?: number };
}

/** Undefined makes room for the waiting run. */
export function changeRun(draft: Draft, run: Run | undefined): void {
  const { record } = draft;
  draft.record = run ? { ...record, run } : { ...record, run: record.waiting, waiting: undefined };
}

/** Takes the run back from its instance. */
export function withdraw(draft: Draft): void {
  draft.order = undefined;
  draft.report = undefined;
}

export function finish(draft: Draft, run: Run, outcome: Run['outcome']): void {
  const { instance, since, reading, attempts, timeLimit, ...kept } = run;
  const last = { ...kept, outcome, endedAt: run.endedAt ?? draft.now.wall };
  // A request may have done the work of the run that waits for it.
  const { waiting } = draft.record;
  const isDone = outcome === 'succeeded' && run.isManual && waiting?.due === run.due;
  draft.record = { ...draft.record, last, waiting: isDone ? undefined : waiting };
  changeRun(draft, undefined);
  withdraw(draft);
}

/** A record without a reading is from 0.11.0, whose libraries go by `after` alone. */
export const nextOf = (record: JobRecord, schedule: Schedule): Due =>
  record.reading === undefined
    ? dueAt(schedule, schedule.next(record.after))
    : { time: record.next, reading: record.reading };

/** No time up to `due` will get a new run. */
export function pass(draft: Draft, schedule: Schedule, due: Due): void {
  const { time: next, reading: found } = dueAfter(schedule, due);
  // Operators know a job of 0.11.0's libraries by a record without it, also after a restore.
  const isOld = draft.offers.length === 0 && draft.record.reading === undefined;
  const reading = isOld ? undefined : found;
  const early = draft.record.runEarly?.filter(({ to }) => to > due.time);
  const times = { after: due.time, next, reading, runEarly: early?.length ? early : undefined };
  draft.record = { ...draft.record, schedule: schedule.text, ...times };
}

/** Whether cluster time has reached `at`. If not, the job is stepped again then. */
export function hasReached(draft: Draft, at: number): boolean {
  if (draft.now.steady >= at) return true;
  draft.wake.steady = Math.min(draft.wake.steady ?? at, at);
  return false;
}
