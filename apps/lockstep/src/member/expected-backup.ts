// `--backup-to` is a setting of each member, so it gets lost when all members are replaced. A
// cluster option remembers that there was a backup.
import type { Alarm } from '@lockstep/admin/api';
import type { Replica } from '@lockstep/replica';
import { BACKUP_EXPECTED_OPTION, encodeSetOption } from '@lockstep/state-machine';

/** Run it once the member has caught up. */
export function expectedBackupCheck(
  member: string,
  replica: Replica,
  backsUp: boolean,
): () => Alarm[] {
  const isExpected = (): boolean => replica.state.option(BACKUP_EXPECTED_OPTION);
  if (!backsUp) return () => (isExpected() ? [stoppedAlarm(member)] : []);
  // Only once in a run, so that an operator can turn the option off before the members restart.
  let isDue = true;
  const repeat = (): void => {
    isDue = true;
  };
  function announce(): Alarm[] {
    if (!isDue) return [];
    isDue = false;
    if (isExpected()) return [];
    replica.submit(encodeSetOption(BACKUP_EXPECTED_OPTION.name, true), {
      applied: ({ kind }) => kind === 'void' && repeat(),
      failed: repeat,
    });
    return [];
  }
  announce();
  return announce;
}

const stoppedAlarm = (member: string): Alarm => ({
  id: 'backup-stopped',
  level: 'warning',
  member,
  reason: `${member} runs no backup, although this cluster has had a continuous backup.`,
  remedy:
    'Start every member with --backup-to. ' +
    'If you have ended the backup on purpose, run `lockstep option backup-expected false`.',
  command: 'lockstep backup status',
});
