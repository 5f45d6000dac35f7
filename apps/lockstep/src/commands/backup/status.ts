import type { BackupPoint, BackupReport, BackupView } from '@lockstep/admin/api';
import { printable } from '@lockstep/model';
import { askAny } from '../../client/admin-client.ts';
import { formatMs, printJson } from '../../client/output.ts';
import { EXIT_CODES } from '../../exit-code.ts';

/** Prints what one member knows about the backup. The exit code is that of `doctor`. */
export async function printBackupStatus(
  addresses: readonly string[],
  json: boolean,
): Promise<void> {
  const report = await askAny<BackupReport>(addresses, '/api/backup');
  const { self, backup, alarms } = report;
  if (backup === undefined || alarms.some(({ level }) => level === 'error')) {
    process.exitCode = EXIT_CODES.failure.code;
  } else if (alarms.length > 0 || backup.newest === undefined) {
    process.exitCode = EXIT_CODES.warning.code;
  }
  if (json) return printJson(report);
  const lines = backup
    ? rowsOf(backup).map(([label, text]) => `${label.padEnd(16)}${text}`)
    : [`${self} runs no continuous backup. Start every member with --backup-to.`];
  for (const { level, reason, remedy } of alarms) lines.push('', `${level}: ${reason}`, remedy);
  console.log(lines.map(printable).join('\n'));
}

function rowsOf(backup: BackupView): [label: string, text: string][] {
  const { target, encrypted, timeline, uploader, oldest, snapshot, newest } = backup;
  const { checkedAt, readBackAt, damage } = backup;
  const rows: [string, string][] = [
    ['Target', `${target} (${encrypted ? 'encrypted' : 'not encrypted'})`],
    ['Cluster', timeline ?? 'not known yet'],
    ['Uploaded by', uploader],
    ['Would be lost', lossOf(backup)],
    ['Oldest point', describe(oldest)],
    ['Newest point', describe(newest)],
    ['Last snapshot', describe(snapshot)],
    ['Last check', timeOf(checkedAt)],
    ['Last read-back', timeOf(readBackAt)],
  ];
  if (damage !== undefined) rows.push(['Last damage', `${timeOf(damage.at)}: ${damage.reason}`]);
  return rows;
}

function lossOf({ newest, behindMs, behindRevisions, damage, unchecked }: BackupView): string {
  if (newest === undefined) {
    const why = damage ? 'the backup is damaged' : 'no snapshot was stored or found yet';
    return `possibly everything: ${why}`;
  }
  if (behindMs === 0) return unchecked ? 'unknown: the backup is not checked' : 'nothing';
  const revisions = `${behindRevisions} revision${behindRevisions === 1 ? '' : 's'}`;
  const more = unchecked ? ', or more: the backup is not checked' : '';
  return `the changes of the last ${formatMs(behindMs)} (${revisions})${more}`;
}

const timeOf = (at: number | undefined): string =>
  at === undefined ? 'none' : new Date(at).toISOString().replace('T', ' ');

const describe = (point: BackupPoint | undefined): string =>
  point === undefined ? 'none' : `${timeOf(point.at)}, revision ${point.revision}`;
