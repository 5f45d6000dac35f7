import { statfs } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { limitRefusals } from '@lockstep/listener';
import { lateOutcomes } from '@lockstep/model';
import { Gauge, type Metric } from 'prom-client';
import { backupMetrics } from './backup/monitoring.ts';
import type { ClusterMonitor } from './cluster-monitor.ts';
import { scrapedNumber, scrapedNumbers } from './scraped.ts';

/** If the disk hangs for longer, a scrape reports the last value. */
const DISK_WAIT_MS = 200;

/** What the cluster monitor knows, and the space on the disk of the data directory. */
export function clusterMetrics(monitor: ClusterMonitor, dataDirectory: string): Metric[] {
  return [
    ...(monitor.clients?.metrics() ?? []),
    scrapedNumber(
      'counter',
      'lockstep_leader_changes_total',
      'Leaders that this member has seen after its first.',
      () => monitor.leaderChanges,
    ),
    scrapedNumber('gauge', 'lockstep_lag_entries', 'Entries that this member has to apply.', () => {
      const { members, self } = monitor.view();
      return members.find(({ name }) => name === self)?.lag;
    }),
    scrapedNumbers(
      'gauge',
      'lockstep_alarms',
      'Active alarms as this member sees them, by alarm id. An inactive alarm has no series.',
      'alarm',
      () => monitor.view().alarms.map(({ id }) => [id, 1]),
    ),
    scrapedNumber(
      'gauge',
      'lockstep_last_snapshot_timestamp_seconds',
      'When the last snapshot download from this member began; 0 if none has since startup.',
      () => monitor.lastSnapshotAt / 1000,
    ),
    scrapedNumbers(
      'counter',
      'lockstep_limit_refusals_total',
      'Clients that this member refused or disconnected at a limit.',
      'limit',
      () => [...limitRefusals],
    ),
    scrapedNumbers(
      'counter',
      'lockstep_late_requests_dropped_total',
      'Late requests at this member that were not applied: refused, departed or withdrawn.',
      'cause',
      () => Object.entries(lateOutcomes.counts),
    ),
    ...backupMetrics(() => monitor.backup()),
    freeDiskSpace(dataDirectory),
  ];
}

function freeDiskSpace(directory: string): Metric {
  let reading: Promise<void> | undefined;
  return new Gauge({
    name: 'lockstep_disk_available_bytes',
    help: 'Free space on the disk of the data directory.',
    registers: [],
    collect() {
      reading ??= statfs(directory)
        .then(({ bavail, bsize }) => this.set(bavail * bsize))
        .catch(() => this.set(Number.NaN))
        .finally(() => {
          reading = undefined;
        });
      return Promise.race([reading, delay(DISK_WAIT_MS, undefined, { ref: false })]);
    },
  });
}
