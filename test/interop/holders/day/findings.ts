import type { Way } from '../ways.ts';

export const KINDS = [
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
  readonly isAtRestart: boolean;
  /** The longest stall of the machine before the finding. */
  readonly stallMs: number;
}

export type Report = (kind: Kind, text: string, isAtRestart: boolean) => void;

const REFUSAL = /held up|no (cluster )?leader|CLUSTERDOWN|LOADING/i;

/** A restart may break any connection. But a client that can reach another node should be served there. */
export function restartExcuses(way: Way, kind: Kind, text: string): boolean {
  if (way === 'one') return true;
  if (kind === 'error') return !REFUSAL.test(text);
  return kind === 'disconnect' || way === 'balancer';
}

/** For each kind, `NOT EXCUSED / EXCUSED BY A RESTART`. */
export function counts(findings: readonly Finding[]): Record<string, string> {
  return Object.fromEntries(
    KINDS.map((kind) => {
      const all = findings.filter((finding) => finding.kind === kind);
      const atRestart = all.filter(({ isAtRestart }) => isAtRestart).length;
      return [kind, `${all.length - atRestart} / ${atRestart}`];
    }),
  );
}
