import { expect, it } from 'vitest';
import type { Figures, Run, Sample } from './sample.ts';
import { verdict } from './verdict.ts';

type Change = (minute: number) => Partial<Sample & Figures>;

function failures(change: Change, rest: Partial<Run> = {}): string[] {
  const samples = Array.from({ length: 61 }, (_, minute) => {
    const all = {
      ...{ minute, holds: 35_000 * minute, connections: 1800 * minute, medianMs: 20, p99Ms: 90 },
      ...{ heap: 80 + 10 * (minute % 4), data: 30, resident: 300, residentPeak: 350 },
      ...{ descriptors: 60, disk: 200, history: 7 * minute, backup: minute },
      ...{ backupBehindSeconds: 1, cpuSeconds: minute, machineLoad: 1 },
      ...change(minute),
    };
    return { ...all, members: [all] };
  });
  const checks = verdict({
    minutes: 60,
    samples,
    faults: [],
    excused: 0,
    isComplete: true,
    ...rest,
  });
  return checks.filter(({ passed }) => !passed).map(({ name }) => name);
}

it('passes a heap that rises and falls', () => expect(failures(() => ({}))).toEqual([]));

it.each<[string, Change, Partial<Run>?]>([
  ['n1 heap is level', (minute) => ({ heap: 80 + minute })],
  ['n1 descriptors is level', (minute) => ({ descriptors: 60 + minute })],
  ['peak resident MiB', (minute) => (minute === 5 ? { residentPeak: 513 } : {})],
  ['holds', (minute) => ({ holds: 33_000 * minute })],
  ['p99 ms', (minute) => ({ p99Ms: 60 * minute })],
  ['faults', () => ({}), { faults: ['a write was refused'] }],
  ['ran to its end', () => ({}), { isComplete: false }],
])('fails the check "%s"', (name, change, rest) => expect(failures(change, rest)).toEqual([name]));
