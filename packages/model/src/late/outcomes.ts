// Counts the late requests of this process's clients that were not applied. Their callers have
// often gone, so only the member's log and metrics report them.

/** Each text follows "A late request was not applied, because". */
export const LATE_OUTCOMES = {
  refused: 'it conflicts with a newer request; its client got the error "held up"',
  departed: 'its client had gone, and it would have undone a newer write or taken a lock or job',
  withdrawn: 'its client had gone, and it could not be sent or followed a dropped command',
} as const;

export type LateOutcome = keyof typeof LATE_OUTCOMES;

export const lateOutcomes: {
  /** Since the process started. */
  readonly counts: Record<LateOutcome, number>;
  /** It must bound what it logs. */
  observer?: (outcome: LateOutcome) => void;
} = { counts: { refused: 0, departed: 0, withdrawn: 0 } };

export function countLate(outcome: LateOutcome): void {
  lateOutcomes.counts[outcome]++;
  lateOutcomes.observer?.(outcome);
}
