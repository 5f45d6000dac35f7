import type { Metric } from 'prom-client';
import type { Alarm, BackupReport, BackupView, ClusterView } from '../api.ts';
import { quoted } from '../own-alarms.ts';
import type { ApiRoute } from '../route.ts';
import { scrapedNumber } from '../scraped.ts';

/** The backup is normally at most 10 s behind. */
const BEHIND_MS_MAX = 15_000;
/** A repair can take under a second, and an alert rule must still see the alarm. */
const DAMAGE_SHOWN_MS = 15 * 60_000;
const command = 'lockstep backup status';

export function backupAlarms(name: string, backup: BackupView | undefined): Alarm[] {
  if (backup === undefined) return [];
  const { target, uploader, behindMs, failure, differs, without } = backup;
  const own = { level: 'warning', member: name, command } as const;
  const alarms: Alarm[] = checkAlarms(backup);
  if (behindMs > BEHIND_MS_MAX && (backup.newest || !backup.damage)) {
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

function checkAlarms({ target, encrypted, newest, damage, unchecked }: BackupView): Alarm[] {
  const alarms: Alarm[] = [];
  if (damage !== undefined && newest === undefined) {
    const reason = `The backup is damaged: ${damage.reason}.`;
    const remedy =
      'A new snapshot repairs it. ' +
      `If this lasts, check that ${target} stores and returns whole files.`;
    alarms.push({ id: 'backup-damaged', level: 'error', reason, remedy, command });
  } else if (damage !== undefined && Math.abs(Date.now() - damage.at) < DAMAGE_SHOWN_MS) {
    const place = quoted(target);
    const verify = encrypted
      ? `lockstep backup verify ${place} --decrypt-with KEY_FILE`
      : `lockstep backup verify ${place}`;
    alarms.push({
      id: 'backup-damaged',
      level: 'warning',
      reason: `The backup was damaged: ${damage.reason}. The newest point avoids the damage.`,
      remedy: `Find the cause. To see the lost points, run: ${verify}`,
      command,
    });
  }
  if (unchecked === 'pending') {
    const reason = 'The backup has not been read back since the cluster started.';
    const remedy = 'Wait for the first check.';
    alarms.push({ id: 'backup-unchecked', level: 'warning', reason, remedy, command });
  } else if (unchecked === 'overdue') {
    const reason = 'The check of the backup is overdue, so a restore may fail.';
    const remedy = `Check that the members can list and read ${target}.`;
    alarms.push({ id: 'backup-unchecked', level: 'error', reason, remedy, command });
  }
  return alarms;
}

/** What was stored does not count once its check is overdue. */
function unprovenMs({ behindMs, unchecked, checkedAt, readBackAt, snapshot }: BackupView): number {
  if (unchecked !== 'overdue') return behindMs;
  const provenAt = Math.min(checkedAt ?? snapshot!.at, readBackAt ?? snapshot!.at);
  return Math.max(behindMs, Date.now() - provenAt);
}

export const backupRoute = (view: () => ClusterView): ApiRoute => ({
  method: 'GET',
  path: '/api/backup',
  answer: async (): Promise<BackupReport> => {
    const { self, backup, alarms } = view();
    // Other members' alarms are a second old, so those that follow from `backup` replace them.
    const own = backupAlarms(self, backup);
    const isReplaced = ({ id, member }: Alarm): boolean =>
      (backup !== undefined && (id === 'backup-damaged' || id === 'backup-unchecked')) ||
      own.some((one) => one.id === id && one.member === member);
    const others = alarms.filter((one) => one.id.startsWith('backup-') && !isReplaced(one));
    return { self, backup, alarms: [...own, ...others] };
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
      'Age of the oldest change that the backup lacks, or of an overdue check; 0 without a backup.',
      unprovenMs,
    ),
    seconds(
      'snapshot_timestamp',
      'Time of the newest snapshot in the continuous backup; 0 if there is none.',
      ({ snapshot }) => snapshot?.at,
    ),
    seconds(
      'check_timestamp',
      "When a listing last checked the pieces of the backup's newest point; 0 if none has.",
      ({ checkedAt }) => checkedAt,
    ),
    seconds(
      'read_back_timestamp',
      "When the pieces of the backup's newest point were last read back; 0 if never.",
      ({ readBackAt }) => readBackAt,
    ),
    scrapedNumber(
      'counter',
      'lockstep_backup_failures_total',
      "This member's failed attempts to read, write or delete in the backup's target.",
      () => view()?.failures,
    ),
  ];
}
