import { LockstepError } from '@lockstep/model';
import type { Target } from './target.ts';

/** A scheduled command runs under the lock of its job, and would wait for that for ever. */
export function refuseLockOfRun(name: string, { port, isJoint }: Target): void {
  const { LOCKSTEP_LOCK, LOCKSTEP_DUE } = process.env;
  if (LOCKSTEP_DUE === undefined || LOCKSTEP_LOCK !== name) return;
  if (port === 'redis' && !isJoint) return;
  const why =
    'this run of a job already holds that lock. Run the command directly, or use another name. ' +
    'For a lock in another cluster, unset LOCKSTEP_LOCK';
  throw new LockstepError('INVALID_OPTION', 'the name', `'${name}'`, why);
}
