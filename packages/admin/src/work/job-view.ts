// A job as operators see it now.
import {
  type Drain,
  type Folder,
  historyOf,
  isDrainedBy,
  type JobRecord,
  type Keys,
  type Now,
  nameOf,
  type Run,
} from '@lockstep/controller';
import { keyText } from '@lockstep/replica';
import type { JobDetails, JobInstanceView, JobRunView, JobState, JobView } from './api.ts';
import { durationsOf, holderOf, type JobFacts, jobFactsOf } from './job-facts.ts';
import type { WorkSource } from './source.ts';

/** A successor waits for a lease to end, and the instances of 0.11.0 go by their own clocks. */
export const GRACE_MS = 60_000;
const USUAL_FACTOR = 3;
/** Fewer successes say little about what is usual. */
const SUCCESSES_MIN = 3;

/** A test makes a job due by a request for its next time, which is no wrong clock. */
export function isAhead({ after, run, last }: JobRecord, wall: number): boolean {
  return after > wall + GRACE_MS && ![run, last].some((one) => one?.isManual && one.due === after);
}

/** Without enough successes to compare with, a run is long only once it delays the next one. */
function isLong(keys: Keys, facts: JobFacts, run: Run, now: Now): boolean {
  const ms = run.since === undefined ? now.wall - run.startedAt : now.steady - run.since;
  if (ms <= GRACE_MS) return false;
  const durations = durationsOf(keys, facts);
  if (ms <= GRACE_MS + USUAL_FACTOR * Math.max(0, ...durations)) return false;
  return durations.length >= SUCCESSES_MIN || now.wall > facts.record.next + GRACE_MS;
}

/** For how long a run that was given out has not begun. Each new order sets `since` again. */
function waitOf(run: Run, { next, last }: JobRecord, now: Now): number {
  const isFirst = run.attempt === 0 && !run.isManual;
  const lateMs = isFirst ? now.wall - Math.max(next, last?.endedAt ?? 0) : 0;
  return Math.max(lateMs, now.steady - (run.since ?? now.steady));
}

function stateOf(keys: Keys, facts: JobFacts, hasInstance: boolean, now: Now): JobState {
  const { record, control, rivals, isOld } = facts;
  const { run, next } = record;
  if (isAhead(record, now.wall)) return 'ahead';
  if (run?.outcome === 'running' && (run.instance !== undefined || rivals.length > 0)) {
    return isLong(keys, facts, run, now) ? 'long-running' : 'running';
  }
  if (run?.outcome === 'given') return waitOf(run, record, now) > GRACE_MS ? 'overdue' : 'starting';
  if (control.paused && !run?.isManual) return 'paused';
  if (run?.outcome === 'retrying' && hasInstance) return 'retrying';
  if (now.wall > (run ? (run.endedAt ?? run.startedAt) : next) + GRACE_MS) return 'overdue';
  if (!hasInstance && !isOld) return 'no-instance';
  if (run === undefined) return 'waiting';
  return run.outcome === 'retrying' ? 'retrying' : 'interrupted';
}

function runView(run: Run | undefined): JobRunView | undefined {
  if (run === undefined) return undefined;
  const { due, attempt, outcome, owner, startedAt, endedAt, token, failures } = run;
  const { error, exitCode, isManual } = run;
  return {
    due,
    attempt,
    outcome,
    owner,
    startedAt,
    endedAt,
    token,
    failures,
    error,
    exitCode,
    isManual,
  };
}

function instancesOf(facts: JobFacts, drains: readonly Drain[]): JobInstanceView[] {
  const instances: JobInstanceView[] = facts.offers.map((offer) => ({
    id: offer.id,
    owner: offer.owner,
    isDrained: drains.some((drain) => isDrainedBy(drain, facts.folder, offer)) || undefined,
  }));
  for (const { owner, token } of facts.rivals)
    instances.push({ id: `${token}`, owner, isOld: true });
  return instances;
}

/** Undefined if there is no such job. A survey passes one `now` and one `drains` to many calls. */
export function jobView(
  source: WorkSource,
  folder: Folder,
  now: Now = source.now(),
  drains: readonly Drain[] = source.index().drains(),
): JobView | undefined {
  const facts = jobFactsOf(source, folder);
  if (facts === undefined) return undefined;
  const keys = source.keys();
  const { record, control } = facts;
  const instances = instancesOf(facts, drains);
  const hasInstance = instances.some(({ isDrained }) => !isDrained);
  const state = stateOf(keys, facts, hasInstance, now);
  return {
    name: keyText(nameOf(folder)),
    schedule: record.schedule,
    state,
    next: record.next,
    run: runView(record.run),
    last: runView(record.last),
    holder: holderOf(keys, facts),
    instances,
    isOld: facts.isOld || undefined,
    paused: control.paused,
    requests: control.requests,
    gap: control.reset ? undefined : record.gap,
    usualMs: state === 'long-running' ? usualOf(keys, facts) : undefined,
  };
}

function usualOf(keys: Keys, facts: JobFacts): number | undefined {
  const durations = durationsOf(keys, facts);
  return durations.length === 0 ? undefined : Math.max(...durations);
}

export function jobDetails(source: WorkSource, folder: Folder): JobDetails | undefined {
  const [facts, now, keys] = [jobFactsOf(source, folder), source.now(), source.keys()];
  if (facts === undefined) return undefined;
  const newest = facts.offers.at(-1);
  return {
    ...jobView(source, folder, now)!,
    usualMs: usualOf(keys, facts),
    now: now.wall,
    history: historyOf(keys, folder).reverse(),
    options: newest && {
      missed: newest.missed,
      attempts: newest.attempts,
      backoff: newest.backoff,
      timeLimit: newest.timeLimit,
    },
  };
}
