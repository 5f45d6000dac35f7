import { resolve, sep } from 'node:path';
import type { ClusterMonitor } from '@lockstep/admin';
import type { BackupPoint, BackupView } from '@lockstep/admin/api';
import type { ArchiverOptions, ArchiverStatus, Point } from '@lockstep/backup';
import { LockstepError } from '@lockstep/model';
import { type MemberReplica, memberName } from '@lockstep/replica';
import type { AnyKeyspace } from '@lockstep/state-machine';
import { parseDuration, parseList } from '../settings/option-value.ts';
import type { SettingsLog } from '../settings/secret-file.ts';
import type { Settings } from '../settings/settings.ts';
import { expandHome } from '../settings/text-file.ts';
import { nodeClock } from './node-ports.ts';
import type { Closable } from './shutdown.ts';

export interface PreparedBackup {
  /** The highest revision in the archive. Undefined if it holds no cluster. */
  highest(): Promise<Point | undefined>;
  start(
    replica: MemberReplica,
    monitor: ClusterMonitor,
    keyspaces: readonly AnyKeyspace[],
  ): Closable;
}

/** After three attempts that get no answer for this long, another member uploads. */
const SILENCE_MS_MAX = 10_000;

/** Checks the flags and loads the libraries. It does not use the target, which may be down. */
export async function prepareBackup(
  settings: Settings,
  log: SettingsLog,
): Promise<PreparedBackup | undefined> {
  const url = expandHome(settings['backup-to'].trim());
  const recipients = parseList(settings['backup-encrypt-to']);
  // The values are not repeated, because a secret may have been put there by mistake.
  const refuse = (flag: string, why: string): never => {
    throw new LockstepError('INVALID_OPTION', flag, 'the value', why);
  };
  if (url === '') {
    return recipients.length === 0 ? undefined : refuse('--backup-encrypt-to', 'needs --backup-to');
  }
  const { Archiver, encryptTo, openTarget } = await import('@lockstep/backup');
  const target = await openTarget(url, { timeoutMs: SILENCE_MS_MAX }).catch(({ message }) =>
    refuse('--backup-to', message),
  );
  if ((target.url + sep).startsWith(resolve(settings['data-dir']) + sep)) {
    refuse('--backup-to', 'it is in --data-dir, and would be lost with the member');
  }
  let encryption: ArchiverOptions['encryption'];
  if (recipients.length > 0) {
    const cipher = await encryptTo(recipients).catch(({ message }) =>
      refuse('--backup-encrypt-to', message),
    );
    encryption = { recipients, cipher };
  }
  const { checkForReset, highestArchived } = await import('./earlier-clusters.ts');
  const start: PreparedBackup['start'] = (replica, monitor, keyspaces) => {
    const archiver = new Archiver({
      replica,
      clock: nodeClock,
      target,
      encryption,
      keyspaces,
      snapshotIntervalMs: parseDuration(settings['backup-snapshot-interval'])!,
      retentionMs: parseDuration(settings['backup-retention'])!,
      say: (level, text) => log[level](text),
    });
    const fixed = { target: target.url, encrypted: encryption !== undefined };
    monitor.backup = () => ({ ...fixed, ...viewOf(archiver.status(), replica) });
    const resetAlarms = checkForReset(target);
    monitor.addCheck(() =>
      archiver.status().progress && replica.joined ? resetAlarms(replica.state) : [],
    );
    return { close: (done) => void archiver.close().then(done) };
  };
  return { start, highest: () => highestArchived(target) };
}

function viewOf(
  { progress, uploader, silent, checkAges, ...rest }: ArchiverStatus,
  { state, member }: MemberReplica,
): Omit<BackupView, 'target' | 'encrypted'> {
  const [oldest, snapshot, newest] = [progress?.oldest, progress?.snapshot, progress?.end].map(
    (point): BackupPoint | undefined => point && { at: point.wallMax, revision: point.revision },
  );
  const [checkedAt, readBackAt] = [checkAges?.listedMs, checkAges?.readMs].map((ageMs) =>
    ageMs === undefined ? undefined : nodeClock.wallMs() - ageMs,
  );
  return {
    uploader: memberName(state, uploader || member),
    timeline: progress?.timeline,
    oldest,
    snapshot,
    newest,
    behindRevisions: Math.max(0, state.revision - (newest?.revision ?? 0)),
    without: silent.map((id) => memberName(state, id)),
    checkedAt,
    readBackAt,
    damage: progress?.damage,
    ...rest,
  };
}
