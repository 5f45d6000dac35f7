import type { Clock } from '@lockstep/model';
import { LATE_OUTCOMES, type LateOutcome } from '@lockstep/model';

const INTERVAL_MS = 1000;

/** Logs the late requests that were not applied: at most one line a second for each cause. */
export function lateReport(
  clock: Clock,
  warn: (text: string) => void,
): (outcome: LateOutcome) => void {
  const unlogged = new Map<LateOutcome, number>();
  function log(outcome: LateOutcome): void {
    const count = unlogged.get(outcome)!;
    unlogged.delete(outcome);
    const times = count === 1 ? '' : ` This happened ${count} times.`;
    warn(`A late request was not applied, because ${LATE_OUTCOMES[outcome]}.${times}`);
  }
  return (outcome) => {
    if (!unlogged.has(outcome)) clock.setTimer(INTERVAL_MS, () => log(outcome));
    unlogged.set(outcome, (unlogged.get(outcome) ?? 0) + 1);
  };
}
