import { expect, it } from 'vitest';
import { MemoryBudget } from '../src/index.ts';

function setUp() {
  const evicted: string[] = [];
  const holder = (name: string) => ({ giveUp: () => void evicted.push(name) });
  return { budget: new MemoryBudget(100), evicted, a: holder('a'), b: holder('b') };
}

it.each([
  ['hold', 'b'],
  ['add', 'a'],
] as const)('evicts the holder with the oldest progress: after %s it is %s', (method, name) => {
  const { budget, evicted, a, b } = setUp();
  budget.hold(a, 10);
  budget.hold(b, 60);
  budget[method](a, 50);
  expect(evicted).toEqual([name]);
});

it('lets one added reply exceed the budget, but not a second one', () => {
  const { budget, evicted, a, b } = setUp();
  budget.add(a, 10);
  budget.add(b, 150);
  expect([evicted, budget.bytes]).toEqual([['a'], 150]);
  budget.add(b, 1);
  expect([evicted, budget.bytes]).toEqual([['a', 'b'], 0]);
});
