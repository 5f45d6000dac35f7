import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Alarm } from '@lockstep/admin/api';
import { failureAlarm, readFailure } from '../../../../member/apply-failure.ts';
import { noMemberIn } from '../../../no-member.ts';

/** The report that a member has left in its data directory. */
export function stoppedFindings(dataDir: string): Alarm[] {
  if (!existsSync(join(dataDir, 'identity.json'))) {
    throw noMemberIn(dataDir);
  }
  const failure = readFailure(dataDir);
  return failure === undefined ? [] : [failureAlarm(dataDir, failure)];
}
