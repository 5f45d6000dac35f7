// The metrics of jobs and groups: totals, and series for a bounded number of names.
import { abbreviated, shownName } from '@lockstep/model/names';
import type { Metric } from 'prom-client';
import { scrapedNumber, scrapedNumbers } from '../scraped.ts';
import type { GroupHealth, JobHealth, JobTrouble, Survey } from './survey.ts';

/** So many jobs, and so many groups, get series of their own. */
const NAMED_MAX = 200;

type Gauge<T> = readonly [name: string, help: string, read: (one: T) => number | undefined];

const has =
  (...wanted: JobTrouble[]) =>
  ({ troubles }: JobHealth): number =>
    Number(troubles.some((one) => wanted.includes(one)));

const JOB_STATES: readonly Gauge<JobHealth>[] = [
  ['overdue', 'is overdue, or recorded ahead', has('overdue', 'ahead')],
  ['failed', 'has given up its last run, or keeps failing', has('failed')],
  ['long_running', 'has been running for far longer than usual', has('long-running')],
  ['no_instance', 'has no instance, and is not overdue yet', has('no-instance')],
  ['paused', 'is paused', ({ view }) => Number(view.paused !== undefined)],
];

const JOB_TIMES: readonly Gauge<JobHealth>[] = [
  ['next_timestamp_seconds', 'When the job is due next.', ({ view }) => view.next / 1000],
  [
    'last_duration_seconds',
    "How long the last attempt of the job's last finished run took.",
    ({ view: { last } }) =>
      last?.attempt && last.endedAt ? (last.endedAt - last.startedAt) / 1000 : undefined,
  ],
];

const PARTITIONS: readonly Gauge<GroupHealth>[] = [
  ['partitions', 'Partitions', (one) => one.partitions],
  ['partitions_unheld', 'Partitions that have lacked a holder for seconds', (one) => one.unheld],
  ['partitions_failing', 'Partitions that fail at every instance', (one) => one.failing.length],
];

const INSTANCES: readonly Gauge<GroupHealth>[] = [
  ['instances', 'Live instances', (one) => one.instances],
  ['instances_sick', 'Instances whose work all fails', (one) => one.sick.length],
];

export function workTotals(seen: () => Survey): Metric[] {
  function total<T>([name, help, read]: Gauge<T>, all: () => Iterable<T>): Metric {
    return scrapedNumber('gauge', `lockstep_${name}`, help, () =>
      Iterator.from(all()).reduce((sum, one) => sum + (read(one) ?? 0), 0),
    );
  }
  const jobs = (): Iterable<JobHealth> => seen().jobs.values();
  return [
    total(['jobs', 'Scheduled jobs.', () => 1], jobs),
    ...JOB_STATES.map(([name, help, read]) =>
      total([`jobs_${name}`, `Scheduled jobs, each of which ${help}.`, read], jobs),
    ),
    ...PARTITIONS.map(([name, help, read]) =>
      total([name, `${help}, in all groups.`, read], () => seen().groups.values()),
    ),
  ];
}

function troubledFirst<T>(all: ReadonlyMap<string, T>, isTroubled: (one: T) => boolean): T[] {
  const some = (wanted: boolean): T[] =>
    all
      .values()
      .filter((one) => isTroubled(one) === wanted)
      .take(NAMED_MAX)
      .toArray();
  return [...some(true), ...some(false)].slice(0, NAMED_MAX);
}

/** The label is `name`, because Prometheus uses `job` for the cluster. */
export function workSeries(seen: () => Survey): Metric[] {
  function series<T>([name, help, read]: Gauge<T>, all: () => (readonly [string, T])[]): Metric {
    return scrapedNumbers('gauge', `lockstep_${name}`, help, 'name', () =>
      all().flatMap(([label, one]) => {
        const value = read(one);
        return value === undefined ? [] : [[shownName(abbreviated(label)), value] as const];
      }),
    );
  }
  const jobs = () =>
    troubledFirst(seen().jobs, ({ troubles }) => troubles.length > 0).map(
      (one) => [one.view.name, one] as const,
    );
  const groups = () =>
    troubledFirst(
      seen().groups,
      (one) => one.unheld + one.failing.length + one.sick.length > 0,
    ).map((one) => [one.name, one] as const);
  return [
    ...JOB_STATES.map(([name, help, read]) =>
      series([`job_${name}`, `1 if the job ${help}.`, read], jobs),
    ),
    ...JOB_TIMES.map(([name, help, read]) => series([`job_${name}`, help, read], jobs)),
    ...[...PARTITIONS, ...INSTANCES].map(([name, help, read]) =>
      series([`group_${name}`, `${help}, in the group.`, read], groups),
    ),
  ];
}
