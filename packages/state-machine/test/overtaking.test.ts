import { afterEach, expect, it, vi } from 'vitest';
import { MachineTransaction } from '../src/transaction/transaction.ts';
import { Driver } from './driver.ts';
import { command, type Step } from './toy.ts';

const put = (key: string, value = 'v'): Step => ({ do: 'put', in: 'plain', key, value });

/** One entry with a run from each member. Late callers have departed, and nothing is listed. */
function apply(...runs: { isLate: boolean; commands: Uint8Array[] }[]) {
  const outcomes = new Driver().entry({
    runs: runs.map(({ commands }, at) => ({ origin: at + 1, incarnation: 1, first: 0, commands })),
    newer: {
      revision: 0,
      keys: [],
      counts: runs.map(({ isLate }) => (isLate ? 0 : 'not-late')),
      runs: runs.map(({ isLate }) => ({ start: 0, hasDeparted: isLate, mayTake: isLate })),
      pipelines: runs.map(() => 0),
    },
  });
  return outcomes.map((outcome) => (outcome.kind === 'void' ? outcome.reason : outcome.kind));
}

afterEach(() => vi.restoreAllMocks());

it('judges each late command by the earlier changes of its entry', () => {
  const outcomes = apply(
    { isLate: false, commands: [command(put('a'))] },
    { isLate: true, commands: [command(put('b'))] },
    { isLate: true, commands: ['a', 'b', 'c'].map((key) => command(put(key, 'late'))) },
    { isLate: false, commands: [command(put('a', 'new'))] },
  );
  expect(outcomes).toEqual(['done', 'done', 'overtaken', 'overtaken', 'done', 'done']);
});

// A long command becomes late by waiting for its turn, and renewals wait for all of its apply.
it('does not go through the changes of a command again if no late one follows', () => {
  const large = { isLate: true, commands: [command(...['a', 'b', 'c'].map((key) => put(key)))] };
  const notes = vi.spyOn(MachineTransaction.prototype, 'lockNote');
  const lookUps = (isNextLate: boolean): number => {
    notes.mockClear();
    apply(large, { isLate: isNextLate, commands: [command({ do: 'spend', steps: 1 })] });
    return notes.mock.calls.length;
  };
  expect(lookUps(true) - lookUps(false)).toBe(3);
});
