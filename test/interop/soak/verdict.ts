// docs/internals/ageing.md states these bounds.
import { type Figures, MIB, type Run, type Sample } from './sample.ts';

export interface Check {
  readonly name: string;
  readonly measured: number;
  readonly bound: number;
  readonly passed: boolean;
}

const atMost = (name: string, measured: number, bound: number): Check => ({
  name,
  measured,
  bound,
  passed: measured <= bound,
});
const atLeast = (name: string, measured: number, bound: number): Check => ({
  name,
  measured,
  bound,
  passed: measured >= bound,
});

/** The clients join gradually, which costs a run of any length about a minute of their load. */
const shareOfHour = (minutes: number): number => (minutes - 1) / 59;

/** NaN without values, which fails every check. */
const mean = (values: number[]): number => values.reduce((a, b) => a + b, 0) / values.length;

export function verdict({ minutes, samples, faults, isComplete }: Run): Check[] {
  const { holds = 0, connections = 0, backup = 0, members = [] } = samples.at(-1) ?? {};
  const third = samples.filter(({ minute }) => minute > minutes / 2 && minute <= minutes * 0.75);
  const fourth = samples.filter(({ minute }) => minute > minutes * 0.75);
  const peak = (figure: keyof Figures): number =>
    Math.max(...samples.flatMap((sample) => sample.members.map((member) => member[figure])));
  const level = (figure: keyof Figures): Check[] =>
    members.map((_, i) => {
      const of = (sample: Sample): number => sample.members[i]![figure];
      return atMost(
        `n${i + 1} ${figure} is level`,
        mean(fourth.map(of)),
        1.1 * mean(third.map(of)),
      );
    });
  const latency = (figure: 'medianMs' | 'p99Ms'): number =>
    Math.max(...[third, fourth].map((quarter) => mean(quarter.map((sample) => sample[figure]))));
  return [
    atLeast('ran to its end', Number(isComplete), 1),
    atMost('faults', faults.length, 0),
    atLeast('holds', holds, 2_000_000 * shareOfHour(minutes)),
    atLeast('connections', connections, 100_000 * shareOfHour(minutes)),
    ...level('heap'),
    ...level('resident'),
    ...level('descriptors'),
    atMost('peak resident MiB', peak('residentPeak'), 512),
    atMost('log and checkpoint MiB', peak('disk'), 512),
    atMost('lock history MiB', peak('history'), 1024),
    atMost('backup bytes per hold', (backup * MIB) / holds, 200),
    atLeast('backup bytes', backup * MIB, holds),
    atMost('backup seconds behind', peak('backupBehindSeconds'), 60),
    atMost('median ms', latency('medianMs'), 400),
    atMost('p99 ms', latency('p99Ms'), 1000),
  ];
}
