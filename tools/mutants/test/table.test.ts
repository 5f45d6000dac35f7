import { expect, it } from 'vitest';
import { formatResults } from '../src/table.ts';

it('prints the invariant, scenario and seed of each kill, and marks survivors', () => {
  const mutants = ['one', 'two'].map((name) => ({
    name,
    title: `bug ${name}`,
    scenario: 'jam' as const,
  }));
  const kills = new Map([
    ['one', { seed: 7, invariant: 'ElectionSafety', cpuSeconds: 1.25 }],
    ['two', undefined],
  ]);
  expect(formatResults(mutants, kills).split('\n')).toEqual([
    'Mutant  Killed by       Scenario  Seed  Defect',
    'one     ElectionSafety  jam       7     bug one',
    'two     SURVIVED        jam       -     bug two',
    '1 of 2 killed',
  ]);
});
