import type { Metric } from 'prom-client';
import type { Alarm, BackupReport, BackupView, ClusterView } from '../api.ts';
import type { ApiRoute } from '../route.ts';
import { scrapedNumber } from '../scraped.ts';

/** The backup is normally at most 10 s behind. */
const BEHIND_MS_MAX = 15_000;
const command = 'lockstep backup status';

export function backupAlarms(name: string, backup: BackupView | undefined): Alarm[] {
  if (backup === undefined) return [];
  const { target, uploader, behindMs, failure, differs, without } = backup;
  const own = { level: 'warning', member: name, command } as const;
  const alarms: Alarm[] = [];
  if (behindMs > BEHIND_MS_MAX) {
    const reason = backup.newest
      ? `The backup lacks the changes of the last ${Math.floor(behindMs / 1000)} s.`
      : 'The backup has not stored or found a snapshot yet.';
    const remedy = `Check that ${target} is reachable, fast enough and not full.`;
    alarms.push({ id: 'backup-behind', level: 'error', reason, remedy, command });
  }
  if (failure !== undefined) {
    const reason = `The backup fails on ${name}: ${failure}.`;
    const remedy = 'Remove the cause. The backup then continues by itself.';
    alarms.push({ id: 'backup-failing', ...own, reason, remedy });
  }
  if (differs === 'target') {
    const reason = `${name} does not find the cluster's backup in ${target}.`;
    const remedy = `Give it the same --backup-to as ${uploader}. A directory must be shared.`;
    alarms.push({ id: 'backup-target', ...own, reason, remedy });
  }
  if (differs === 'keys') {
    const reason = `${name} has other public keys for the backup than another member.`;
    const remedy = 'Start all members with the same --backup-encrypt-to.';
    alarms.push({ id: 'backup-keys', ...own, reason, remedy });
  }
  if (without.length > 0) {
    const reason = `The backup does not run on ${without.join(', ')}, so it may get a gap.`;
    const remedy = 'Start all members with the same --backup-to, in a version that has this flag.';
    alarms.push({ id: 'backup-missing', level: 'warning', reason, remedy, command });
  }
  return alarms;
}

export const backupRoute = (view: () => ClusterView): ApiRoute => ({
  method: 'GET',
  path: '/api/backup',
  answer: async (): Promise<BackupReport> => {
    const { self, backup, alarms } = view();
    return { self, backup, alarms: alarms.filter(({ id }) => id.startsWith('backup-')) };
  },
});

export function backupMetrics(view: () => BackupView | undefined): Metric[] {
  const seconds = (name: string, help: string, ms: (view: BackupView) => number | undefined) =>
    scrapedNumber('gauge', `lockstep_backup_${name}_seconds`, help, () => {
      const backup = view();
      return backup && (ms(backup) ?? 0) / 1000;
    });
  return [
    seconds(
      'behind',
      'Age of the oldest change that the continuous backup lacks; 0 without a backup.',
      ({ behindMs }) => behindMs,
    ),
    seconds(
      'snapshot_timestamp',
      'Time of the newest snapshot in the continuous backup; 0 if there is none.',
      ({ snapshot }) => snapshot?.at,
    ),
    scrapedNumber(
      'counter',
      'lockstep_backup_failures_total',
      "This member's failed attempts to read, write or delete in the backup's target.",
      () => view()?.failures,
    ),
  ];
}
