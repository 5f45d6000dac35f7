// `POST /api/job`. An action only changes the job's control key, and the controller does the rest.
import {
  type Folder,
  folderOf,
  type Gap,
  historyOf,
  type JobControl,
  jobControlFields,
  jobControlOf,
  nameOf,
  PART,
  REQUESTS_MAX,
  type Request,
  type Schedule,
  storedSchedule,
  timesIn,
} from '@lockstep/controller';
import { type Sliced, utf8Bytes } from '@lockstep/model';
import { commandLine, named } from '@lockstep/model/names';
import { caughtUp, keyBytes, keyText } from '@lockstep/replica';
import { excerpt } from '../bridges/places.ts';
import { checkWritable } from '../keys/key-access.ts';
import { inSlices, wholeNumber } from '../replica-calls.ts';
import { type ApiCall, ApiError } from '../route.ts';
import type { JobActionResult, JobView } from './api.ts';
import {
  checkFields,
  noteOf,
  OLD_LIBRARY,
  requireController,
  showCommand,
  utc,
  writeAudited,
} from './control.ts';
import { type JobFacts, jobFactsOf } from './job-facts.ts';
import { isAhead, jobView } from './job-view.ts';
import type { WorkSource } from './source.ts';

const RANGE_RUNS_MAX = 10_000;
/** The controller changes the key too, whenever it takes a request. */
const TRIES_MAX = 10;

interface Subject extends JobFacts {
  readonly source: WorkSource;
  readonly call: ApiCall;
  readonly wall: number;
  readonly name: string;
  /** As in `the job 'report'`. */
  readonly job: string;
}

interface Decision {
  readonly control: JobControl;
  readonly message: string;
  /** For the audit log. */
  readonly detail?: string;
}

export const noSuchJob = (folder: Folder): ApiError =>
  new ApiError(404, `there is no job ${excerpt(nameOf(folder))}`, '`lockstep jobs` lists them');

const refusal = ({ name }: Subject, why: string): ApiError =>
  new ApiError(409, why, `\`${showCommand(name)}\` shows its state`);

function pastTime({ call, wall }: Subject, field: string): number | undefined {
  const time = wholeNumber(field, call.body[field]);
  if (time === undefined || time <= wall) return time;
  const hint = `the cluster's time is ${utc(wall)}; check the date and the zone`;
  throw new ApiError(400, `${field} is in the future`, hint);
}

function scheduleOf(subject: Subject): Schedule {
  const schedule = storedSchedule(subject.record.schedule);
  if (schedule) return schedule;
  throw refusal(subject, `the schedule of ${subject.job} cannot be read; start an instance`);
}

/** A time in the wrong zone would make the work process another day. */
function checkDue(subject: Subject, due: number): void {
  const { source, folder, record, job } = subject;
  const known = [record.last, ...historyOf(source.keys(), folder)];
  if (known.some((one) => one?.due === due)) return;
  const next = scheduleOf(subject).next(due - 1);
  if (next === due) return;
  const hint = `its next time after that is ${utc(next)}; without a time, it runs for now`;
  throw new ApiError(400, `${job} was not due at ${utc(due)}`, hint);
}

function* countOf(subject: Subject, range: Gap): Sliced<number> {
  const between = `from ${utc(range.from)} to ${utc(range.to)}`;
  let count = 0;
  for (const _ of timesIn(scheduleOf(subject), range)) {
    if (++count > RANGE_RUNS_MAX) {
      const why = `${subject.job} was due more than ${RANGE_RUNS_MAX} times ${between}`;
      throw new ApiError(400, why, 'ask for a shorter range');
    }
    yield;
  }
  if (count > 0) return count;
  throw new ApiError(
    400,
    `${subject.job} was never due ${between}`,
    'check the dates and the zone',
  );
}

function withRequest(subject: Subject, request: Request): JobControl {
  const { control, job } = subject;
  const text = JSON.stringify(request);
  if (control.requests.some((one) => JSON.stringify(one) === text)) {
    throw refusal(subject, `that request already waits for ${job}`);
  }
  if (control.requests.length < REQUESTS_MAX) {
    return { ...control, requests: [...control.requests, request] };
  }
  const stop = commandLine`lockstep jobs stop ${named(subject.name)}`;
  const hint = `wait for them, or drop them with \`${stop}\``;
  throw new ApiError(429, `${REQUESTS_MAX} requests already wait for ${job}`, hint);
}

/** Without `times`, the run is for now. The controller takes a range from its beginning. */
function checkNotRepeated(subject: Subject, times: Gap | undefined): void {
  const { source, call, folder, record, control, job } = subject;
  const since = wholeNumber('since', call.body.since);
  if (since === undefined) return;
  const { from, to } = times ?? { from: since + 1, to: Infinity };
  const begun = historyOf(source.keys(), folder).filter(({ startedAt }) => startedAt > since);
  const isRepeated =
    control.requests.some((one) => ('due' in one ? !times && one.due >= from : one.to === to)) ||
    [record.run, ...begun].some((one) => one?.isManual && one.due >= from && one.due <= to);
  if (!isRepeated) return;
  throw refusal(subject, `such a run of ${job} was already asked for, so no other is added`);
}

async function run(subject: Subject): Promise<Decision> {
  const { call, wall, record, job } = subject;
  const [due, from, to] = ['due', 'from', 'to'].map((field) => pastTime(subject, field));
  if (from === undefined ? to !== undefined : due !== undefined) {
    throw new ApiError(400, 'give either due, or from and perhaps to');
  }
  if (from === undefined) {
    if (due !== undefined) checkDue(subject, due);
    checkNotRepeated(subject, due === undefined ? undefined : { from: due, to: due });
    const detail = `for ${utc(due ?? wall)}`;
    const control = withRequest(subject, { due: due ?? wall });
    return { control, message: `Asked for a run of ${job} ${detail}.`, detail };
  }
  const range = { from, to: to ?? wall };
  checkNotRepeated(subject, range);
  const count = await inSlices(call, countOf(subject, range));
  const { gap } = record;
  const fillsGap = gap && from <= gap.from && scheduleOf(subject).next(range.to) > gap.to;
  const detail = `from ${utc(from)} to ${utc(range.to)}`;
  return {
    control: { ...withRequest(subject, range), ...(fillsGap && { reset: true }) },
    message: `Asked for ${count} ${count === 1 ? 'run' : 'runs'} of ${job} ${detail}.`,
    detail,
  };
}

function pause(subject: Subject): Decision {
  const { call, wall, control, record, job } = subject;
  if (control.paused) throw refusal(subject, `${job} is already paused`);
  const rest = record.run?.outcome === 'running' ? ' The run that has begun goes on.' : '';
  return { control: { ...control, paused: noteOf(call, wall) }, message: `Paused ${job}.${rest}` };
}

function resume(subject: Subject): Decision {
  const { control, job } = subject;
  if (!control.paused) throw refusal(subject, `${job} is not paused`);
  return { control: { ...control, paused: undefined }, message: `Resumed ${job}.` };
}

function stop(subject: Subject): Decision {
  const { call, control, record, job } = subject;
  const due = wholeNumber('due', call.body.due);
  const cancel = record.run?.due;
  if (due !== undefined && due !== cancel) {
    throw refusal(subject, `${job} has no unfinished run for that time`);
  }
  const requests = due === undefined ? [] : control.requests;
  const dropped = control.requests.length - requests.length;
  if (cancel === undefined && dropped === 0) throw refusal(subject, `${job} has no run to stop`);
  const sentences = [
    cancel !== undefined && `Stopped the run of ${job} for ${utc(cancel)}. It is not repeated.`,
    dropped > 0 && `Dropped ${dropped} waiting ${dropped === 1 ? 'request' : 'requests'}.`,
  ];
  return {
    control: { ...control, requests, cancel },
    message: sentences.filter(Boolean).join(' '),
    ...(cancel !== undefined && { detail: `for ${utc(cancel)}` }),
  };
}

function reset(subject: Subject): Decision {
  const { control, record, wall, job } = subject;
  const sentences = [
    isAhead(record, wall) && `Reset ${job}, which now runs at its times from ${utc(wall)} on.`,
    record.gap && `Dismissed the times of ${job} that a restore has skipped.`,
  ].filter(Boolean);
  if (sentences.length === 0) {
    throw refusal(subject, `${job} is not recorded ahead, and no restore has skipped its times`);
  }
  return { control: { ...control, reset: true }, message: sentences.join(' ') };
}

type Decide = (subject: Subject) => Decision | Promise<Decision>;

const ACTIONS = new Map<unknown, readonly [decide: Decide, ...fields: string[]]>([
  ['run', [run, 'due', 'from', 'to', 'since']],
  ['pause', [pause]],
  ['resume', [resume]],
  ['stop', [stop, 'due']],
  ['reset', [reset]],
]);

function warningOf(action: unknown, { instances, isOld }: JobView): string | undefined {
  if (action === 'reset' || action === 'resume') return undefined;
  const old = instances.find((one) => one.isOld);
  if (isOld) {
    const step = action === 'run' ? 'The request waits for a newer instance' : 'Stop them instead';
    return `As far as is known, the job's instances have ${OLD_LIBRARY}. ${step}.`;
  }
  if (old) return `The instance ${old.owner} has ${OLD_LIBRARY}. Stop or upgrade it.`;
  if (action !== 'run' || instances.some(({ isDrained }) => !isDrained)) return undefined;
  const why = instances.length === 0 ? 'No instance is live' : 'All instances are drained';
  return `${why}, so the request waits.`;
}

export async function actOnJob(source: WorkSource, call: ApiCall): Promise<JobActionResult> {
  const { action, name: given } = call.body;
  const [decide, ...fields] = ACTIONS.get(action) ?? [];
  if (!decide) throw new ApiError(400, `action must be one of ${[...ACTIONS.keys()].join(', ')}`);
  if (typeof given !== 'string' || given === '') throw new ApiError(400, 'name must name a job');
  checkFields(call, ['name', ...fields]);
  const folder = folderOf('job', keyBytes(given));
  const key = folder + PART.control;
  if (call.tenant) checkWritable(call.tenant, source.store, key);
  const [name, job] = [keyText(nameOf(folder)), `the job ${excerpt(nameOf(folder))}`];
  for (let tries = 0; tries < TRIES_MAX; tries++) {
    await caughtUp(source.replica);
    requireController(source);
    const [facts, stored] = [jobFactsOf(source, folder), source.keys().get(key)];
    if (facts === undefined) throw noSuchJob(folder);
    if (stored && !jobControlOf(stored)) {
      const hint = `delete it with \`${commandLine`lockstep del ${named(keyText(key))}`}\``;
      throw new ApiError(409, `${excerpt(key)} was not written for a job`, hint);
    }
    const subject = { ...facts, source, call, wall: source.now().wall, name, job };
    const { control, message, detail } = await decide(subject);
    const asked = jobControlFields(control);
    const value = asked && utf8Bytes(JSON.stringify(asked));
    const act = { action: `${action} job`, subject: detail ? `${name} ${detail}` : name };
    const write = { key, value, ifRevision: stored?.modRevision ?? 0 };
    if (!(await writeAudited(source, call, act, write))) continue;
    const view = jobView(source, folder);
    if (view === undefined) throw noSuchJob(folder);
    return { message, warning: warningOf(action, view), job: view };
  }
  throw new ApiError(409, `${job} has changed each time, so nothing was done`, 'try again');
}
