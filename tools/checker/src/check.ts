import { checkAssumptions } from './assumptions.ts';
import { checkEphemerals } from './ephemerals.ts';
import { checkHolders } from './holders.ts';
import { checkLeases } from './leases.ts';
import { checkLinearizability } from './linearizability.ts';
import { checkLocks } from './locks.ts';
import type { Operation } from './operation.ts';
import { checkRevisions } from './revisions.ts';
import type { Verdict } from './verdict.ts';
import { checkWatches } from './watches.ts';

/** Runs every check. If the assumptions fail, reports only that, since the rest would be noise. */
export function checkHistory(operations: readonly Operation[]): Verdict[] {
  const assumptions = checkAssumptions(operations);
  if (assumptions.violations.length > 0) return [assumptions];
  return [
    assumptions,
    checkRevisions(operations),
    checkLinearizability(operations),
    checkLocks(operations),
    checkHolders(operations),
    checkWatches(operations),
    checkLeases(operations),
    checkEphemerals(operations),
  ];
}

/** True if no check had anything to judge. The first verdict is only about the assumptions. */
const isEmpty = (verdicts: readonly Verdict[]): boolean =>
  verdicts.slice(1).every(({ judged }) => judged === 0);

export const isViolated = (verdicts: readonly Verdict[]): boolean =>
  verdicts.some(({ violations }) => violations.length > 0);

export const isUndecided = (verdicts: readonly Verdict[]): boolean =>
  verdicts.some(({ undecided }) => undecided.length > 0);

/** Whether `checkHistory` judged something, gave up on nothing, and found nothing wrong. */
export const holds = (verdicts: readonly Verdict[]): boolean =>
  !isEmpty(verdicts) && !isUndecided(verdicts) && !isViolated(verdicts);

/** One line with the number of operations by protocol and outcome. */
export function summarize(operations: readonly Operation[]): string {
  const counts = new Map<string, { ok: number; fail: number; unknown: number }>();
  for (const { door, outcome } of operations) {
    const own = counts.get(door) ?? { ok: 0, fail: 0, unknown: 0 };
    own[outcome]++;
    counts.set(door, own);
  }
  const protocols = [...counts].map(
    ([door, { ok, fail, unknown }]) =>
      `${door} ${(ok + fail + unknown).toLocaleString('en')} (${fail} refused, ${unknown} unknown)`,
  );
  return `${operations.length.toLocaleString('en')} operations: ${protocols.join(', ')}`;
}
