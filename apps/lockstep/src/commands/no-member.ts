import { LockstepError } from '@lockstep/model';

/** The error for a `--data-dir` in which no member's identity is found. */
export function noMemberIn(dataDir: string): LockstepError {
  const why =
    'it holds no member that this user can see; check that its volume is mounted, ' +
    'and under systemd, run this as root';
  return new LockstepError('INVALID_OPTION', '--data-dir', dataDir, why);
}
