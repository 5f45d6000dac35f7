import type { Way } from '../ways.ts';

export const KINDS = [
  'two-holders',
  'error',
  'disconnect',
  'lost-hold',
  'left-taken',
  'lost-job',
  'failed-job',
  'repeated-job',
  'stuck',
] as const;
export type Kind = (typeof KINDS)[number];

/** Something that a program should not see on an ordinary day. */
export interface Finding {
  readonly program: string;
  readonly way: Way | undefined;
  readonly kind: Kind;
  readonly text: string;
  /** A restart excuses it. Such a finding is counted, but fails no run. */
  readonly isExcused: boolean;
  /** The longest stall of the machine before the finding. */
  readonly stallMs: number;
}

export type Report = (kind: Kind, text: string, isExcused: boolean) => void;

/** With a pause on top, a shorter stall stays below every time limit of the short round. */
const STALL_MS_MAX = 2000;

export interface Verdict {
  readonly failures: string[];
  /** A stall of the machine may have caused these. The round has then neither failed nor passed. */
  readonly doubts: string[];
}

/** Judges the short round, which shares its machine. No stall explains two holders. */
export function judge(findings: readonly Finding[]): Verdict {
  const verdict: Verdict = { failures: [], doubts: [] };
  for (const { program, way = 'any way', kind, text, stallMs } of findings) {
    const line = `${program}, ${way}: ${kind} ${text}`;
    if (kind === 'two-holders' || stallMs < STALL_MS_MAX) verdict.failures.push(line);
    else verdict.doubts.push(`after a stall of ${stallMs} ms, ${line}`);
  }
  return verdict;
}

/** For each kind, `NOT EXCUSED / EXCUSED BY A RESTART`. */
export function counts(findings: readonly Finding[]): Record<string, string> {
  return Object.fromEntries(
    KINDS.map((kind) => {
      const all = findings.filter((finding) => finding.kind === kind);
      const excused = all.filter(({ isExcused }) => isExcused).length;
      return [kind, `${all.length - excused} / ${excused}`];
    }),
  );
}
