import type { Metric } from 'prom-client';
import { scrapedDurations, scrapedNumbers } from '../scraped.ts';
import type { LockMonitor } from './lock-monitor.ts';
import type { LockSource } from './lock-source.ts';
import { BUCKETS_MS, type Durations } from './statistics.ts';

type Read<T> = (source: LockSource) => T;

/** The `lockstep_lock*` metrics. Their only label is the protocol. */
export function lockMetrics({ measured, places }: LockMonitor): Metric[] {
  const each = <T>(read: Read<T>) => measured.map((one) => [one.protocol, read(one)] as const);
  const number = (type: 'gauge' | 'counter', name: string, help: string, read: Read<number>) =>
    scrapedNumbers(type, name, help, 'protocol', () => each(read));
  const histogram = (name: string, help: string, read: Read<Durations>): Metric =>
    scrapedDurations(name, help, 'protocol', BUCKETS_MS, () =>
      each(read).map(([protocol, { counts, sumMs }]) => [protocol, { buckets: counts, sumMs }]),
    );
  return [
    number(
      'gauge',
      'lockstep_locks_held',
      'Locks that are held.',
      (one) => places.counts(one).held,
    ),
    number(
      'gauge',
      'lockstep_lock_waiters',
      'Clients queued for a lock.',
      (one) => places.counts(one).waiters,
    ),
    number(
      'counter',
      'lockstep_lock_grants_total',
      'Locks granted.',
      (one) => one.statistics.grants,
    ),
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
      'counter',
      'lockstep_lock_expiries_total',
      'Locks lost because their TTL, lease or session ended.',
      (one) => one.statistics.expiries,
    ),
    number(
      'counter',
      'lockstep_lock_forced_releases_total',
      'Locks released by an administrator.',
      (one) => one.statistics.forcedReleases,
    ),
    number(
      'counter',
      'lockstep_lock_fenced_writes_total',
      'Writes refused because of a stale fencing token.',
      (one) => one.statistics.fencedWrites,
    ),
  ];
}
