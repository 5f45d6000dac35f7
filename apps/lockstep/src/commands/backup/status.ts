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
  return [
    ['Target', `${target} (${encrypted ? 'encrypted' : 'not encrypted'})`],
    ['Cluster', timeline ?? 'not known yet'],
    ['Uploaded by', uploader],
    ['Would be lost', lossOf(backup)],
    ['Oldest point', describe(oldest)],
    ['Newest point', describe(newest)],
    ['Last snapshot', describe(snapshot)],
  ];
}

function lossOf({ newest, behindMs, behindRevisions }: BackupView): string {
  if (newest === undefined) return 'possibly everything: no snapshot was stored or found yet';
  if (behindMs === 0) return 'nothing';
  const revisions = `${behindRevisions} revision${behindRevisions === 1 ? '' : 's'}`;
  return `the changes of the last ${formatMs(behindMs)} (${revisions})`;
}

const describe = (point: BackupPoint | undefined): string =>
  point === undefined
    ? 'none'
    : `${new Date(point.at).toISOString().replace('T', ' ')}, revision ${point.revision}`;
