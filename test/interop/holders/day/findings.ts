import type { Way } from '../ways.ts';
import { type Absence, describeAbsence, isStarved } from './absence.ts';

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
  /** The longest that a node had waited for a processor within 4 s, by then. */
  readonly crowdedMs: number;
  /** How many restarts had begun by then. */
  readonly restarts: number;
}

export type Report = (kind: Kind, text: string, isExcused: boolean) => void;

/** With a pause on top, a shorter stall stays below every time limit of the short round. */
const STALL_MS_MAX = 2000;

/** A disturbance of a second on top reaches Redisson's time limit of 3 s. */
const CROWDED_MS_MAX = 2000;

export interface Verdict {
  readonly failures: string[];
  /** A slow machine may have caused these. The run has then neither failed nor passed. */
  readonly doubts: string[];
}

/** A slow machine can cause any finding from then on, except two holders. */
export function judge(findings: readonly Finding[], restarts: readonly Absence[] = []): Verdict {
  const failures: string[] = [];
  const doubts: string[] = [];
  for (const finding of findings.filter(({ isExcused }) => !isExcused)) {
    const { program, way = 'any way', kind, text } = finding;
    const line = `${program}, ${way}: ${kind} ${text}`;
    const slowness = kind === 'two-holders' ? undefined : slownessBefore(finding, restarts);
    if (slowness === undefined) failures.push(line);
    else doubts.push(`${slowness}, ${line}`);
  }
  return { failures, doubts };
}

function slownessBefore(finding: Finding, restarts: readonly Absence[]): string | undefined {
  if (finding.stallMs >= STALL_MS_MAX) return `after a stall of ${finding.stallMs} ms`;
  if (finding.crowdedMs >= CROWDED_MS_MAX)
    return `after a node waited ${finding.crowdedMs} ms of 4 s for a processor`;
  const starved = restarts.slice(0, finding.restarts).findLast(isStarved);
  return starved && `after a node was ${describeAbsence(starved)}`;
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
