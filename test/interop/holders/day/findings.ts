export const KINDS = [
  'error',
  'disconnect',
  'lost-hold',
  'lost-job',
  'failed-job',
  'repeated-job',
  'stuck',
] as const;
export type Kind = (typeof KINDS)[number];

/** Something that a program should not see on an ordinary day. */
export interface Finding {
  readonly program: string;
  readonly kind: Kind;
  readonly text: string;
  /** The program's own node was restarting. Such a finding is counted, but fails no run. */
  readonly isAtRestart: boolean;
  /** The longest stall of the machine before the finding. */
  readonly stallMs: number;
}

export type Report = (kind: Kind, text: string, isAtRestart: boolean) => void;

/** For each kind, `AT NODES THAT STAYED UP / AT RESTARTING NODES`. */
export function counts(findings: readonly Finding[]): Record<string, string> {
  return Object.fromEntries(
    KINDS.map((kind) => {
      const all = findings.filter((finding) => finding.kind === kind);
      const atRestart = all.filter(({ isAtRestart }) => isAtRestart).length;
      return [kind, `${all.length - atRestart} / ${atRestart}`];
    }),
  );
}
