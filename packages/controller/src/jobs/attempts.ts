// Follows the run that an instance was given, from its start to its end.
import { probe } from '@lockstep/model';
import type { Attempt } from '../formats/job-history.ts';
import type { Run } from '../formats/job-record.ts';
import type { JobReport } from '../formats/job-report.ts';
import { nameOf } from '../formats/keys.ts';
import { storedSchedule } from '../time/schedule.ts';
import { noteRunEarly, scheduledTime } from './calendar.ts';
import { changeRun, type Draft, finish, hasReached, pass } from './draft.ts';

type Details = Partial<Pick<JobReport, 'error' | 'exitCode' | 'output'>>;

/** A run that begins or is cancelled uses its time up. So does one on request. */
function useTime(draft: Draft, { due, reading = due, isManual }: Run): void {
  const { after, next, schedule: text } = draft.record;
  const schedule = storedSchedule(text);
  const isComing = (): boolean =>
    due === next || (schedule !== undefined && due === scheduledTime(draft, schedule)?.time);
  if (isManual && !isComing()) {
    if (due > after && schedule?.next(due - 1) === due) noteRunEarly(draft, schedule, due);
    return;
  }
  if (!isManual && due <= after) return;
  if (schedule) pass(draft, schedule, { time: due, reading });
  else draft.record = { ...draft.record, after: due };
}

function begin(draft: Draft, run: Run, { token }: JobReport): void {
  const { wall: startedAt, steady: since } = draft.reported?.first ?? draft.now;
  useTime(draft, run);
  if (!draft.reported) draft.fleet.noteBegun(run.owner, since);
  const fresh = { endedAt: undefined, error: undefined, exitCode: undefined };
  const attempt = run.attempt + 1;
  changeRun(draft, { ...run, ...fresh, outcome: 'running', attempt, token, startedAt, since });
}

function end(
  draft: Draft,
  outcome: Attempt['outcome'],
  details: Details = {},
  at = draft.now,
): void {
  const { error, exitCode, output } = details;
  const { wall: endedAt, steady: since } = at;
  const run = { ...draft.record.run!, endedAt, error, exitCode, since };
  const { due, attempt, owner, token, startedAt, isManual } = run;
  const times = { startedAt, endedAt };
  draft.ended = {
    due,
    attempt,
    outcome,
    owner,
    token,
    ...times,
    error,
    exitCode,
    output,
    isManual,
  };
  const failures = run.failures + Number(outcome === 'failed');
  const stops = run.stops + Number(outcome === 'stopped');
  const isRetried = outcome === 'failed' && failures < (run.attempts ?? 1);
  draft.order = undefined;
  if (isRetried) changeRun(draft, { ...run, failures, outcome: 'retrying' });
  else if (outcome === 'stopped' || outcome === 'lost') {
    changeRun(draft, { ...run, stops, outcome: 'interrupted' });
  } else finish(draft, { ...run, failures }, outcome);
}

/** An end counts also after the hold was lost: the report would be gone if another had the run. */
export function readReport(draft: Draft): void {
  const { report } = draft;
  const { run } = draft.record;
  if (run?.instance === undefined) {
    draft.report = undefined;
    return;
  }
  if (report === undefined || report.outcome === 'given') return;
  if (run.outcome === 'given') begin(draft, run, report);
  if (report.outcome === 'running') return;
  if (run.outcome === 'interrupted') probe('end reported after a loss');
  end(draft, report.outcome, report, draft.reported?.latest);
  draft.report = undefined;
}

export function cancelRun(draft: Draft): void {
  const { run, waiting } = draft.record;
  const { cancel } = draft.control;
  draft.control = { ...draft.control, cancel: undefined };
  if (waiting && waiting.due === cancel) draft.record = { ...draft.record, waiting: undefined };
  if (run === undefined || run.due !== cancel) return;
  useTime(draft, run);
  if (run.outcome === 'running') end(draft, 'cancelled');
  else finish(draft, run, 'cancelled');
}

/** Ends an attempt that has lost its hold, or has used up its time. */
export function superviseAttempt(draft: Draft): void {
  const { keys, folder, report, record } = draft;
  const { run } = record;
  if (run?.outcome !== 'running') return;
  const lock = report?.lock?.startsWith(`${nameOf(folder)}/`) ? report.lock : undefined;
  const isHeld = lock !== undefined && keys.get(lock)?.createRevision === run.token;
  if (!isHeld || draft.order === undefined) end(draft, 'lost');
  else if (run.timeLimit && hasReached(draft, (run.since ?? 0) + run.timeLimit)) {
    probe('time limit reached');
    end(draft, 'failed', { error: `it ran for longer than its time limit of ${run.timeLimit} ms` });
    draft.report = undefined;
  } else draft.lock = lock;
}
