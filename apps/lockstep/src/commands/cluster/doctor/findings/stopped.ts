import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Alarm } from '@lockstep/admin/api';
import { LockstepError } from '@lockstep/model';
import { failureAlarm, readFailure } from '../../../../member/apply-failure.ts';

/** The report that a member has left in its data directory. */
export function stoppedFindings(dataDir: string): Alarm[] {
  if (!existsSync(join(dataDir, 'identity.json'))) {
    const why =
      'it holds no member that this user can see; check that its volume is mounted, ' +
      'and under systemd, run this as root';
    throw new LockstepError('INVALID_OPTION', '--data-dir', dataDir, why);
  }
  const failure = readFailure(dataDir);
  return failure === undefined ? [] : [failureAlarm(dataDir, failure)];
}
