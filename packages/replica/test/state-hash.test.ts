import { expect, it } from 'vitest';
import { World } from './test-world.ts';

it('reports the hash of the applied index, also while the next entry is half applied', () => {
  const world = new World({ members: 1 });
  const member = world.elect();
  world.time.settle();
  const { state } = member.replica;
  const view = () => [state.appliedIndex, state.stateHash()];
  const before = view();
  const within = [];
  member.replica.subscribe({ transaction: () => within.push(view()), skipped: () => {} });
  member.write('a');
  member.write('b');
  world.time.settle();
  expect(within).toEqual([before, before]);
  expect(state.stateHash()).not.toBe(before[1]);
});
