import { expect, it } from 'vitest';
import { RecentChanges } from '../src/requests/recent-changes.ts';
import { RunQueue } from '../src/requests/run-queue.ts';

it('a release does not give way to its own grant because an older request shares its entry', () => {
  const changes = new RecentChanges();
  const state = {
    appliedIndex: 0,
    revision: 1,
    featureLevel: 8,
    option: () => 'holds',
    lastSequence: () => 0,
  };
  const queue = new RunQueue({
    changes,
    state: () => state,
    clockOffsetMs: () => 0,
    stampedMs: () => 9000,
  });
  const push = (first, ms, index) => {
    const run = { origin: 2, incarnation: 1, first, commands: [Uint8Array.of(1)] };
    queue.push(run, { earliestMs: ms, latestMs: ms, index }, ms);
  };
  push(1, 3000, 0);
  queue.proposed(queue.next(3000), 1);
  const payload = { keyspace: { id: 1 }, key: 'k', names: ['me'], effect: 'put', areHolds: true };
  const events = [{ kind: 'door', door: 'late-mark', payload }];
  changes.record(state, { origin: 2, sequence: 1, events }, 3000);
  state.appliedIndex = 1;

  push(2, 100, 0);
  push(3, 3100, 1);
  const doubted = new Map(
    [2, 3].map((at) => [at, { pipeline: 0, hasDeparted: at === 3, mayTake: false }]),
  );
  queue.departed(2, { incarnation: 1, doubted });
  expect(queue.next(3500).newer.counts).toEqual([2, 0]);
});
