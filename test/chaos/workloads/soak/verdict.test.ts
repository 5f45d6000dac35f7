import { expect, it } from 'vitest';
import type { Figures, Sample } from './sample.ts';
import { boundsOf } from './verdict.ts';

type Change = (minute: number) => Partial<Sample & Figures>;

function failures(change: Change): string[] {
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
  const missed = boundsOf({ minutes: 60, samples }).filter((one) => !(one.measured <= one.bound));
  return missed.map(({ name }) => name);
}

it('passes a heap that rises and falls', () => expect(failures(() => ({}))).toEqual([]));

it.each<[string, Change]>([
  ['n1 heap is level', (minute) => ({ heap: 80 + minute })],
  ['n1 descriptors is level', (minute) => ({ descriptors: 60 + minute })],
  ['peak resident MiB', (minute) => (minute === 5 ? { residentPeak: 513 } : {})],
  ['holds for each byte of the backup', () => ({ backup: 0 })],
  ['backup bytes for each hold', (minute) => ({ backup: 10 * minute })],
])('fails the check "%s"', (name, change) => expect(failures(change)).toEqual([name]));
