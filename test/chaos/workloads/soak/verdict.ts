// The bounds of the soak. Times and rates have none.
import { type Figures, MIB, type Run, type Sample } from './sample.ts';

export interface Bound {
  readonly name: string;
  readonly measured: number;
  readonly bound: number;
}

/** In a shorter run, the clients are still joining and the members are still warming up. */
const LEVEL_MINUTES_MIN = 10;

/** NaN without values, which is within no bound. */
const mean = (values: number[]): number => values.reduce((a, b) => a + b, 0) / values.length;

export function boundsOf({ minutes, samples }: Run): Bound[] {
  const { holds = 0, backup = 0, members = [] } = samples.at(-1) ?? {};
  const third = samples.filter(({ minute }) => minute > minutes / 2 && minute <= minutes * 0.75);
  const fourth = samples.filter(({ minute }) => minute > minutes * 0.75);
  const peak = (figure: keyof Figures): number =>
    Math.max(...samples.flatMap((sample) => sample.members.map((member) => member[figure])));
  const level = (figure: keyof Figures): Bound[] =>
    members.map((_, i) => {
      const of = (sample: Sample): number => sample.members[i]![figure];
      const [measured, bound] = [mean(fourth.map(of)), 1.1 * mean(third.map(of))];
      return { name: `n${i + 1} ${figure} is level`, measured, bound };
    });
  const peaks = [
    { name: 'peak resident MiB', measured: peak('residentPeak'), bound: 512 },
    { name: 'log and checkpoint MiB', measured: peak('disk'), bound: 512 },
    { name: 'lock history MiB', measured: peak('history'), bound: 1024 },
    { name: 'holds for each byte of the backup', measured: holds / (backup * MIB), bound: 1 },
  ];
  if (minutes < LEVEL_MINUTES_MIN) return peaks;
  return [
    ...peaks,
    { name: 'backup bytes for each hold', measured: (backup * MIB) / holds, bound: 200 },
    ...(['heap', 'resident', 'descriptors'] as const).flatMap(level),
  ];
}
