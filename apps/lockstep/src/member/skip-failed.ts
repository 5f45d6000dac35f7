// `lockstep recover --skip-failed`: replays a log without the steps on which apply throws.
import type { Index, LeaseHandle } from '@lockstep/model';
import { type ApplyStep, failedStepOf } from '@lockstep/state-machine';
import { describeStep, skipCommand } from './apply-failure.ts';

export type Skips = (step: ApplyStep) => boolean;

const placeOf = ({ index, position }: ApplyStep): string => `${index} ${position}`;

/**
 * Nothing is skipped unless apply throws here too, and first in entry `from`. That shows that the
 * failure does not depend on one process, and that this log has all that the members applied.
 * An exception leaves the state half changed, so `replay` starts again after each one.
 */
export async function skippingFailed<T>(
  dataDir: string,
  from: Index | undefined,
  replay: (skips: Skips | undefined) => Promise<T>,
): Promise<[result: T, skipped: ApplyStep[]]> {
  const failed = new Set<string>();
  for (;;) {
    const skipped: ApplyStep[] = [];
    try {
      const result = await replay(failed.size === 0 ? undefined : skipsOf(failed, skipped));
      if (from === undefined || failed.size > 0) return [result, skipped];
    } catch (error) {
      const step = failedStepOf(error);
      if (step === undefined) throw error;
      const cause = `cannot apply ${describeStep(step)}; nothing was changed`;
      if (failed.has(placeOf(step))) {
        throw new Error(`${cause}; this step cannot be skipped, so restore a backup`);
      }
      if (failed.size === 0 && step.index !== from) {
        const command = skipCommand(dataDir, step.index);
        throw new Error(`${cause}; if all members fail on this entry, run: ${command}`);
      }
      failed.add(placeOf(step));
      continue;
    }
    throw new Error(
      `entry ${from} does not fail here, so nothing was changed; if you have already recovered ` +
        'a member, start only that one; if this member did not report the entry, it may lack ' +
        'acknowledged writes, so use one that did; if it did, start the members again, and if ' +
        'all still fail, recover without --skip-failed, which keeps the request',
    );
  }
}

/**
 * Also skips what follows a failed request, and so was never answered: its retries, which would
 * each cost a replay, and the rest of its session, whose commands must apply without gaps.
 */
function skipsOf(failed: ReadonlySet<string>, skipped: ApplyStep[]): Skips {
  const subjects = new Set<string>();
  const sessions = new Set<LeaseHandle | undefined>();
  return (step) => {
    const { kind, name, tenant, keys, session } = step;
    const subject = JSON.stringify([name, tenant, keys]);
    const hasFailed = failed.has(placeOf(step));
    if (!hasFailed && !subjects.has(subject) && !sessions.has(session)) return false;
    if (hasFailed && kind === 'request' && keys.length > 0) subjects.add(subject);
    if (session !== undefined) sessions.add(session);
    skipped.push(step);
    return true;
  };
}

/** One line for each distinct step. */
export function describeSkipped(skipped: readonly ApplyStep[]): string[] {
  const lines = skipped.map((step) => {
    const effect = step.kind === 'expiry' ? ': it no longer expires' : '';
    return `Skipped in ${describeStep(step)}${effect}.`;
  });
  return [...new Set(lines)];
}
