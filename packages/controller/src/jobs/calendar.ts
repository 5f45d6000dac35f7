// Keeps the record's schedule and next time right, and says which time is to run.
import type { Request } from '../formats/job-control.ts';
import { type Gap, type JobRecord, RUN_EARLY_MAX, type Run } from '../formats/job-record.ts';
import { type Due, dueAt, latestDue, type Schedule, storedSchedule } from '../time/schedule.ts';
import { changeRun, type Draft, nextOf, pass, withdraw } from './draft.ts';

/** With `missed: 'none'`, a run may begin this late. */
const LATE_MS_MAX = 60_000;

/** A new schedule has missed nothing while the old one was kept. */
export function adoptSchedule(draft: Draft, schedule: Schedule): void {
  const { record, now } = draft;
  if (record.schedule === schedule.text && record.next > record.after) return;
  const after = Math.max(record.after, Math.min(now.wall, record.next - 1));
  pass(draft, schedule, dueAt(schedule, after));
  // A reading of the former schedule would pass for other zone data, and `dueAfter` would skip.
  const reread = (run: Run | undefined): Run | undefined =>
    run?.reading === undefined ? run : { ...run, reading: schedule.readingAt(run.due) };
  draft.record = { ...draft.record, run: reread(record.run), waiting: reread(record.waiting) };
}

/** The times of a restored job that may have run after the backup was made. */
export function gapAfterRestore(record: JobRecord, wall: number): Gap | undefined {
  const { run, waiting, next, gap } = record;
  const first = Math.min((run?.isManual ? waiting : run)?.due ?? next, next);
  return first > wall ? gap : { from: Math.min(first, gap?.from ?? first), to: wall };
}

export function skipRestoredTimes(draft: Draft): void {
  const { record, now } = draft;
  const schedule = storedSchedule(record.schedule);
  const gap = gapAfterRestore(record, now.wall);
  draft.record = { ...record, run: undefined, waiting: undefined, gap };
  draft.control = { paused: draft.control.paused, requests: [] };
  withdraw(draft);
  if (record.next > now.wall) return;
  if (schedule) pass(draft, schedule, latestDue(schedule, nextOf(record, schedule), now.wall));
  else draft.record = { ...draft.record, after: now.wall, next: now.wall + 1 };
}

export function resetJob(draft: Draft): void {
  const { record, now, control } = draft;
  if (!control.reset) return;
  draft.control = { ...control, reset: undefined };
  draft.record = { ...record, gap: undefined };
  const schedule = storedSchedule(record.schedule);
  if (record.after <= now.wall || !schedule) return;
  pass(draft, schedule, dueAt(schedule, now.wall));
  if (record.run === undefined || record.run.due <= now.wall) return;
  changeRun(draft, undefined);
  withdraw(draft);
}

const isWithin = ({ from, to }: Gap, time: number): boolean => from <= time && time <= to;

const hasRunEarly = ({ runEarly = [] }: JobRecord, time: number): boolean =>
  runEarly.some(
    (one) => isWithin(one, time) && storedSchedule(one.schedule)?.next(time - 1) === time,
  );

/** An operator runs this missed time out of turn, so the catch-up is to leave it out. */
export function noteRunEarly(draft: Draft, { text, next }: Schedule, due: number): void {
  if (hasRunEarly(draft.record, due)) return;
  const { runEarly: all = [] } = draft.record;
  const last = all.at(-1);
  const runEarly =
    last?.schedule === text && next(last.to) === due
      ? all.with(-1, { ...last, to: due })
      : [...all, { from: due, to: due, schedule: text }];
  if (runEarly.length <= RUN_EARLY_MAX) draft.record = { ...draft.record, runEarly };
}

/** A scheduled run leaves such a time to the request, or the time would run twice. */
export const isRequested = ({ control }: Draft, time: number): boolean =>
  control.requests.some((one) => ('due' in one ? one.due === time : isWithin(one, time)));

/** The time that the policy for missed times would run now. `skip` passes it over instead. */
export function scheduledTime(
  { record, now, offers }: Draft,
  schedule: Schedule,
): (Due & { skip: boolean }) | undefined {
  const first = nextOf(record, schedule);
  if (first.time > now.wall || offers.length === 0) return undefined;
  const { missed } = offers.at(-1)!;
  const due = missed === 'all' ? first : latestDue(schedule, first, now.wall);
  const isTooLate = missed === 'none' && now.wall - due.time > LATE_MS_MAX;
  return { ...due, skip: isTooLate || hasRunEarly(record, due.time) };
}

/** Takes the first time out of the operators' requests. */
export function takeRequest(draft: Draft, schedule: Schedule): number | undefined {
  const requests: Request[] = [...draft.control.requests];
  let due: number | undefined;
  while (due === undefined && requests.length > 0) {
    const request = requests.shift()!;
    if ('due' in request) due = request.due;
    else {
      const first = schedule.next(request.from - 1);
      if (first <= request.to) due = first;
      if (schedule.next(first) <= request.to) requests.unshift({ ...request, from: first + 1 });
    }
  }
  draft.control = { ...draft.control, requests };
  return due;
}
