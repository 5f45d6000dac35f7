// Gives a run to an instance, and takes it back from one that does not begin.
import { probe } from '@lockstep/model';
import type { Run } from '../formats/job-record.ts';
import { nameOf } from '../formats/keys.ts';
import type { Due, Schedule } from '../time/schedule.ts';
import { isRequested, scheduledTime, takeRequest } from './calendar.ts';
import { changeRun, type Draft, finish, hasReached, nextOf, pass, withdraw } from './draft.ts';

/** Work that kills its process each time must not block the later runs. */
const LOSSES_MAX = 10;
const BACKOFF_MS_MAX = 600_000;
/** An instance has this long to begin. */
const PATIENCE_MS = 2000;
/**
 * For each run that is under way, it has a millisecond more, or this much while it keeps beginning
 * others. Otherwise a burst on a slow machine would lose each order just before its turn.
 */
const BUSY_MS_PER_RUN = 50;
/** An instance that has lost its hold gets no order for this long, unless it reports the end. */
const LAST_REPORT_MS = 10_000;

/** Whether the instance may be waiting for the job's lock, which any other would have to do too. */
function isLockInUse({ keys, folder }: Draft): boolean {
  const queue = `${nameOf(folder)}/`;
  return keys.under(queue, 100).some(({ key }) => !key.includes('/', queue.length));
}

/** Whether the instance still has time to begin. */
function isAwaited(draft: Draft, { owner, since = 0, timeLimit = Infinity }: Run): boolean {
  const { fleet, now } = draft;
  const activeAt = Math.min(fleet.begunAt(owner), since + BUSY_MS_PER_RUN * fleet.size);
  const until = Math.max(since, activeAt) + PATIENCE_MS + fleet.size;
  if (hasReached(draft, until)) return false;
  // Only a recorded start has its time limit watched.
  if (now.steady + timeLimit >= until) draft.awaited = owner;
  return true;
}

const yieldsToRequest = (draft: Draft, run: Run): boolean =>
  !run.isManual && !draft.record.waiting && isRequested(draft, run.due);

function mayKeepOrder(draft: Draft, run: Run, schedule: Schedule | undefined): boolean {
  const { available, fleet, now, control } = draft;
  const offer = available.find(({ id }) => id === run.instance);
  if (!offer || !schedule || !draft.order || !draft.report) return false;
  if (control.paused && !run.isManual) return false;
  if (yieldsToRequest(draft, run)) return false;
  if (isAwaited(draft, run)) return true;
  if (run.attempt === 0 && !run.isManual) {
    const due = scheduledTime(draft, schedule);
    if (due?.time !== run.due || due.skip) return false;
  }
  if (available.length === 1 || isLockInUse(draft)) {
    return !hasReached(draft, now.steady + PATIENCE_MS);
  }
  fleet.noteSlow(offer, now.steady);
  return false;
}

/** Returns the id of the instance that has lost its order. That does not count as an attempt. */
export function reviewOrder(draft: Draft, schedule: Schedule | undefined): string | undefined {
  const { run } = draft.record;
  if (run?.outcome !== 'given' || mayKeepOrder(draft, run, schedule)) return undefined;
  probe('order taken back');
  const isFirst = run.attempt === 0 && !run.isManual;
  changeRun(draft, isFirst ? undefined : { ...run, outcome: 'interrupted' });
  withdraw(draft);
  return run.instance;
}

function newRun({ time: due, reading }: Due, isManual?: true): Run {
  const counts = { attempt: 0, failures: 0, stops: 0 };
  return {
    due,
    ...counts,
    outcome: 'given',
    owner: '',
    token: 0,
    startedAt: due,
    isManual,
    reading,
  };
}

function requestedRun(draft: Draft, schedule: Schedule): Run | undefined {
  const time = takeRequest(draft, schedule);
  return time === undefined ? undefined : newRun({ time, reading: schedule.readingAt(time) }, true);
}

/** Requests and due times take turns, so that neither can keep the other waiting. */
function firstRun(draft: Draft, schedule: Schedule): Run | undefined {
  let due = draft.control.paused ? undefined : scheduledTime(draft, schedule);
  if (due?.skip) {
    pass(draft, schedule, due);
    due = undefined;
  }
  if (due && draft.record.last?.isManual && !isRequested(draft, due.time)) return newRun(due);
  return requestedRun(draft, schedule) ?? (due && newRun(due));
}

function isReadyAgain(draft: Draft, run: Run): boolean {
  if (draft.control.paused && !run.isManual) return false;
  if (run.outcome !== 'retrying') return true;
  const { backoff } = draft.offers.at(-1)!;
  const pauseMs = Math.min(backoff * 2 ** Math.min(run.failures - 1, 20), BACKOFF_MS_MAX);
  return hasReached(draft, (run.since ?? 0) + pauseMs);
}

export function giveRun(draft: Draft, schedule: Schedule, shunned: string | undefined): void {
  const { fleet, now } = draft;
  let { run } = draft.record;
  if (run?.outcome === 'given' || run?.outcome === 'running') return;
  // That instance has lost its hold, and its work goes on. It may still report a success.
  const isBusy = draft.report && run && !hasReached(draft, (run.since ?? 0) + LAST_REPORT_MS);
  const busy = isBusy ? run!.instance : undefined;
  const idle = draft.available.filter(({ id }) => id !== busy);
  if (idle.length === 0) return;
  // The run of a library of 0.11.0 has overtaken a request, which must not wait for a pause.
  const { waiting } = draft.record;
  if (run && waiting?.isManual && !isReadyAgain(draft, run)) {
    draft.record = { ...draft.record, run: waiting, waiting: run };
    withdraw(draft);
    run = waiting;
  }
  if (run && run.attempt - run.failures - run.stops >= LOSSES_MAX) {
    probe('run abandoned');
    finish(draft, run, 'abandoned');
    return;
  }
  const isReady = run === undefined || isReadyAgain(draft, run);
  if (run && (!isReady || yieldsToRequest(draft, run))) {
    // A request waits neither for a back-off nor for the end of a pause.
    const request =
      run.isManual || draft.record.waiting ? undefined : requestedRun(draft, schedule);
    if (request) {
      probe('request goes before a waiting run');
      draft.record = { ...draft.record, waiting: run };
      run = request;
    } else if (!isReady) return;
  }
  run ??= firstRun(draft, schedule);
  if (run === undefined) {
    if (!draft.control.paused) draft.wake.wall = nextOf(draft.record, schedule).time;
    return;
  }
  // During a deploy, a time goes to an instance that has it in its own schedule.
  const { due } = run;
  const isMixed = idle.some((one) => one.schedule !== schedule);
  const fitting = isMixed ? idle.filter((one) => one.schedule.next(due - 1) === due) : idle;
  const offers = fitting.length > 0 && !run.isManual ? fitting : idle;
  const offer = fleet.choose(offers, shunned ?? run.instance, now.steady)!;
  const { id: instance, owner, attempts, timeLimit } = offer;
  const terms = { instance, owner, attempts, timeLimit, since: now.steady };
  changeRun(draft, { ...run, ...terms, outcome: 'given' });
  draft.order = offer;
  isAwaited(draft, draft.record.run!);
}
