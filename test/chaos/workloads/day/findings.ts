/** No slow machine explains these. */
const CERTAIN = ['wrong-data', 'lost-job', 'stuck'] as const;
/** A library causes these by itself when a slow machine lets it reach its time limits. */
const TIMED = [
  'error',
  'disconnect',
  'lost-hold',
  'left-taken',
  'failed-job',
  'repeated-job',
] as const;

export const KINDS = [...CERTAIN, ...TIMED] as const;
export type Kind = (typeof KINDS)[number];

/** Something that a program should not see on an ordinary day. */
export interface Finding {
  /** The program, and the copy's way of connecting. */
  readonly who: string;
  readonly kind: Kind;
  readonly text: string;
  /** A restart excuses it. */
  readonly isExcused: boolean;
  readonly atMs: number;
}

export type Report = (kind: Kind, text: string, isExcused: boolean) => void;

/** A slow moment is noticed this late at most. */
const NOTICE_MS = 4000;
/** Its effects can show until the longest lease has ended. */
const EFFECT_MS = 90_000;

/** The findings that fail the run, given the times at which the machine was found to be slow. */
export function failuresOf(findings: readonly Finding[], slowMs: readonly number[]): Finding[] {
  const isExplained = ({ kind, atMs }: Finding): boolean =>
    TIMED.some((timed) => timed === kind) &&
    slowMs.some((ms) => ms - NOTICE_MS <= atMs && atMs <= ms + EFFECT_MS);
  return findings.filter((finding) => !finding.isExcused && !isExplained(finding));
}
