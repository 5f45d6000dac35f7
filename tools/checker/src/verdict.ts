import type { Operation } from './operation.ts';
import { describe } from './words.ts';

/** Answers that no correct cluster could give: the reason, and the operations that show it. */
export interface Violation {
  readonly why: string;
  readonly operations: readonly Operation[];
}

/** The result of one check. It passes if there are no violations, and nothing is undecided. */
export interface Verdict {
  readonly check: string;
  /** The number of operations judged. 0 means that the history had nothing for this check. */
  readonly judged: number;
  readonly violations: readonly Violation[];
  /** What the checker could not decide, in words. */
  readonly undecided: readonly string[];
}

/** Further violations would only bury the first ones. */
const TOLD_MAX = 5;

/** Formats the verdict for human readers. */
export function tell(verdict: Verdict): string[] {
  const { check, judged, violations, undecided } = verdict;
  let word = judged === 0 ? 'nothing to judge' : 'ok';
  if (undecided.length > 0) word = 'UNDECIDED';
  if (violations.length > 0) word = 'VIOLATED';
  const count = judged === 0 ? '' : `, ${judged.toLocaleString('en')} operations`;
  const lines = [`${check}: ${word}${count}`];
  for (const { why, operations } of violations.slice(0, TOLD_MAX)) {
    lines.push(`  ${why}`, ...operations.map((operation) => `    ${describe(operation)}`));
  }
  if (violations.length > TOLD_MAX) lines.push(`  and ${violations.length - TOLD_MAX} more`);
  lines.push(...undecided.map((what) => `  undecided: ${what}`));
  return lines;
}
