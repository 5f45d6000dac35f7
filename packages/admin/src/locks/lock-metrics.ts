import { Counter, Gauge, Histogram, type Metric } from 'prom-client';
import type { LockSource } from './lock-source.ts';
import { BUCKETS_MS, type Durations } from './statistics.ts';

type Read<T> = (source: LockSource) => T;

/** The `lockstep_lock*` metrics. Their only label is the protocol. */
export function lockMetrics(sources: readonly LockSource[]): Metric[] {
  const common = { labelNames: ['protocol'], registers: [] };
  const number = (
    Kind: typeof Gauge | typeof Counter,
    name: string,
    help: string,
    read: Read<number>,
  ): Metric =>
    new Kind({
      ...common,
      name,
      help,
      collect(this: Pick<Counter, 'reset' | 'inc'>) {
        this.reset();
        for (const source of sources) this.inc({ protocol: source.protocol }, read(source));
      },
    });
  const histogram = (name: string, help: string, read: Read<Durations>): Metric => {
    const metric = new Histogram({ ...common, name, help });
    const get = async () => ({
      name,
      help,
      type: 'histogram',
      aggregator: 'sum',
      values: sources.flatMap((source) => samplesOf(name, source.protocol, read(source))),
    });
    // A Histogram cannot be given counts, so its two ways of being read are replaced.
    return Object.assign(metric, { get, getForPromString: get });
  };
  return [
    number(
      Gauge,
      'lockstep_locks_held',
      'Locks that are held.',
      (one) => one.inspector.counts().held,
    ),
    number(
      Gauge,
      'lockstep_lock_waiters',
      'Clients queued for a lock.',
      (one) => one.inspector.counts().waiters,
    ),
    number(Counter, 'lockstep_lock_grants_total', 'Locks granted.', (one) => one.statistics.grants),
    histogram(
      'lockstep_lock_wait_seconds',
      'Time from asking for a lock to getting it.',
      (one) => one.statistics.waits,
    ),
    histogram(
      'lockstep_lock_hold_seconds',
      'Time from getting a lock to releasing or losing it.',
      (one) => one.statistics.holds,
    ),
    number(
      Counter,
      'lockstep_lock_expiries_total',
      'Locks lost because their TTL, lease or session ended.',
      (one) => one.statistics.expiries,
    ),
    number(
      Counter,
      'lockstep_lock_forced_releases_total',
      'Locks released by an administrator.',
      (one) => one.statistics.forcedReleases,
    ),
    number(
      Counter,
      'lockstep_lock_fenced_writes_total',
      'Writes refused because of a stale fencing token.',
      (one) => one.statistics.fencedWrites,
    ),
  ];
}

function samplesOf(name: string, protocol: string, { counts, sumMs }: Durations): object[] {
  let count = 0;
  const buckets = Array.from(counts, (inBucket, at) => {
    count += inBucket;
    const le = at < BUCKETS_MS.length ? BUCKETS_MS[at]! / 1000 : '+Inf';
    return { metricName: `${name}_bucket`, labels: { le, protocol }, value: count };
  });
  return [
    ...buckets,
    { metricName: `${name}_sum`, labels: { protocol }, value: sumMs / 1000 },
    { metricName: `${name}_count`, labels: { protocol }, value: count },
  ];
}
