import { EntryKind, encodeEntry, LIMITS } from '@lockstep/model';
import { type Configuration, EntryType } from '@lockstep/raft';
import type { StateMachine } from '@lockstep/state-machine';
import { expect, it } from 'vitest';
import { Applier, type ApplierOptions } from '../src/requests/applier.ts';

it('ends a slice with the first transaction that takes long', () => {
  let transactions = 0;
  const machine = { appliedIndex: 0, begin: () => {}, next: () => ++transactions < 100 };
  const options = {
    clock: { monotonicMs: () => transactions * LIMITS.applySliceMs },
    chargedMs: () => 0,
    writer: () => ({ backlogBytes: 0, entryBegun: () => {} }),
  };
  const applier = new Applier(
    machine as unknown as StateMachine,
    {} as Configuration,
    options as ApplierOptions,
  );
  const data = encodeEntry({ kind: EntryKind.Commands, time: 0, wall: 0, renewals: [], runs: [] });
  applier.push([{ index: 1, term: 1, type: EntryType.Normal, data }]);
  expect([applier.run(), transactions]).toEqual([true, 1]);
});

it.each([
  [2, 5],
  [20, 20],
  [300, 25],
])('after %i ms of work for clients, left-over entries get a slice of %i ms', (workMs, sliceMs) => {
  let transactions = 0;
  let chargedMs = 1000;
  const machine = { appliedIndex: 0, begin: () => {}, next: () => ++transactions < 100 };
  const options = {
    clock: { monotonicMs: () => transactions },
    chargedMs: () => chargedMs,
    writer: () => ({ backlogBytes: 0, entryBegun: () => {} }),
  };
  const applier = new Applier(machine as never, {} as never, options as never);
  const data = encodeEntry({ kind: EntryKind.Commands, time: 0, wall: 0, renewals: [], runs: [] });
  applier.push([{ index: 1, term: 1, type: EntryType.Normal, data }]);
  applier.run();
  chargedMs += workMs;
  applier.run();
  expect(transactions).toBe(5 + sliceMs);
});
