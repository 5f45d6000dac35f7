// The list, alarms and metrics of jobs and groups.
import type { Clock, Sliced } from '@lockstep/model';
import { abbreviated, commandLine, named } from '@lockstep/model/names';
import { caughtUp, type KeyStore, keyBytes, type Replica } from '@lockstep/replica';
import type { Metric } from 'prom-client';
import type { Alarm } from '../api.ts';
import { excerpt } from '../bridges/places.ts';
import { inSlices } from '../replica-calls.ts';
import type { ApiRoute } from '../route.ts';
import { scrapedNumber } from '../scraped.ts';
import { mayReadKey, type TenantCaller } from '../tenants/tenant-scope.ts';
import type { GroupView, JobView, WorkList } from './api.ts';
import { surveyWork } from './survey.ts';
import { GROUP_PLAN, JOB_RECORD } from './values.ts';

/** A survey in the background visits about 20,000 keys a second, and then rests. */
const STEPS_PER_TICK = 100;
const REST_TICKS = 4;

const isLate = ({ state }: JobView): boolean => state === 'overdue' || state === 'ahead';
const hasFailed = ({ last }: JobView): boolean =>
  last !== undefined && last.outcome !== 'succeeded';

export class WorkMonitor {
  readonly #replica: Replica;
  readonly #store: KeyStore;
  readonly #clock: Clock;
  #survey: Sliced<WorkList> | undefined;
  #restTicks = 0;
  #seen: WorkList = { now: 0, jobs: [], groups: [], drains: [] };
  /** With only the partitions that two surveys in a row found unheld, so a move does not count. */
  #neglected: GroupView[] = [];

  constructor(replica: Replica, store: KeyStore, clock: Clock) {
    this.#replica = replica;
    this.#store = store;
    this.#clock = clock;
  }

  readonly route: ApiRoute = {
    method: 'GET',
    path: '/api/work',
    tenants: true,
    answer: async (call) => {
      await caughtUp(this.#replica);
      return inSlices(call, this.#start(keyBytes(call.query.get('prefix') ?? ''), call.tenant));
    },
  };

  /** Call it once a second. Without a quorum the keys may be stale, and another alarm says so. */
  tick(): Alarm[] {
    if (this.#restTicks-- <= 0) this.#advance();
    if (!this.#replica.inContact) return [];
    const { jobs } = this.#seen;
    return [
      ...about(jobs.filter(isLate), overdueAlarm),
      ...about(jobs.filter(hasFailed), failedAlarm),
      ...about(this.#neglected, unheldAlarm),
    ];
  }

  metrics(): Metric[] {
    const gauge = (name: string, help: string, read: () => number): Metric =>
      scrapedNumber('gauge', `lockstep_${name}`, help, read);
    const jobs = (isCounted: (job: JobView) => boolean) => (): number =>
      this.#seen.jobs.filter(isCounted).length;
    return [
      gauge('jobs', 'Scheduled jobs.', jobs(Boolean)),
      gauge('jobs_overdue', 'Scheduled jobs that are overdue, or recorded ahead.', jobs(isLate)),
      gauge('jobs_failed', 'Scheduled jobs whose last run did not succeed.', jobs(hasFailed)),
      gauge('partitions', 'Partitions of all groups.', () =>
        this.#seen.groups.reduce((sum, { partitions }) => sum + partitions, 0),
      ),
      gauge('partitions_unheld', 'Partitions that have lacked a holder for seconds.', () =>
        this.#neglected.reduce((sum, { unheld }) => sum + unheld.length, 0),
      ),
    ];
  }

  #start(prefix = '', tenant?: TenantCaller): Sliced<WorkList> {
    const [replica, store] = [this.#replica, this.#store];
    const mayRead = (key: string): boolean => mayReadKey(tenant, store, key);
    return surveyWork({ replica, store, nowMs: this.#clock.wallMs(), prefix, mayRead });
  }

  #advance(): void {
    this.#survey ??= this.#start();
    for (let steps = 0; steps < STEPS_PER_TICK; steps++) {
      const { done, value } = this.#survey.next();
      if (!done) continue;
      const before = new Map(this.#seen.groups.map(({ name, unheld }) => [name, new Set(unheld)]));
      this.#neglected = value.groups
        .map((one) => ({
          ...one,
          unheld: one.unheld.filter((at) => before.get(one.name)?.has(at)),
        }))
        .filter(({ unheld }) => unheld.length > 0);
      [this.#seen, this.#survey, this.#restTicks] = [value, undefined, REST_TICKS];
      return;
    }
  }
}

/** One alarm for each kind, about the first of all that it applies to. */
function about<T>([first, ...others]: readonly T[], alarmOf: (one: T) => Alarm): Alarm[] {
  if (first === undefined) return [];
  const alarm = alarmOf(first);
  const more = others.length === 0 ? '' : ` So it is with ${others.length} more.`;
  return [{ ...alarm, reason: alarm.reason + more }];
}

const shown = (name: string): string => excerpt(keyBytes(name));
const utc = (at: number): string => new Date(at).toISOString();
const deletion = (key: string): string =>
  `\`${commandLine`lockstep del ${named(abbreviated(key))}`}\``;

function overdueAlarm({ name, state, next, run, holder }: JobView): Alarm {
  const alarm = { id: 'job-overdue', level: 'warning', command: 'lockstep jobs' } as const;
  const forget = deletion(name + JOB_RECORD);
  if (state === 'ahead') {
    const reason = `The job ${shown(name)} is recorded as done until ${utc(next)}.`;
    return { ...alarm, reason, remedy: `Correct its instances' clocks, and then run ${forget}.` };
  }
  if (run && holder) {
    const reason = `The job ${shown(name)} is late: its run for ${utc(run.due)} goes on.`;
    return { ...alarm, reason, remedy: 'Check its holder, and restart it if the work hangs.' };
  }
  const reason = `No instance runs the job ${shown(name)}, due at ${utc(run?.due ?? next)}.`;
  return { ...alarm, reason, remedy: `Start one. If the job is no longer used, run ${forget}.` };
}

const failedAlarm = ({ name, last }: JobView): Alarm => ({
  id: 'job-failed',
  level: 'warning',
  reason: `The job ${shown(name)} gave up its run for ${utc(last!.due)}.`,
  remedy: 'Read the log of the instance that tried last. The next run that succeeds clears this.',
  command: 'lockstep jobs',
});

const unheldAlarm = ({ name, partitions, unheld, instances }: GroupView): Alarm => ({
  id: 'partition-unheld',
  level: 'warning',
  reason: `In ${shown(name)}, ${unheld.length} of ${partitions} partitions have no holder.`,
  remedy:
    instances.length > 0
      ? "Read its instances' logs: work that fails is paused before it starts again."
      : `Start an instance. If the group is no longer used, run ${deletion(name + GROUP_PLAN)}.`,
  command: 'lockstep groups',
});
