import { expect, it } from 'vitest';
import { Holds, monotonicNs } from '../src/index.ts';

const holder = (client: string, more = {}) =>
  ({ client, door: 'redis', key: 'k', ...more }) as const;

it.each([
  [false, false, ['two holders of k: a and b']],
  [false, true, ['two holders of k: a and b']],
  [true, false, ['two holders of k: a and b']],
  [true, true, []],
])('judges an overlap of holds with shared %s and %s', (first, second, violations) => {
  const holds = new Holds();
  holds.begin(holder('a', { shared: first }));
  holds.begin(holder('b', { shared: second }));
  expect(holds.violations()).toEqual(violations);
});

it('finds an overlap with a long hold, past a short one', () => {
  const holds = new Holds();
  holds.begin(holder('a', { shared: true }));
  holds.begin(holder('b', { shared: true }))();
  holds.begin(holder('c'));
  expect(holds.violations()).toEqual(['two holders of k: a and c']);
});

it('accepts a hold after a release, after the end of a lease, and of another lock', () => {
  const holds = new Holds();
  holds.begin(holder('a'))();
  holds.begin(holder('b'), monotonicNs());
  holds.begin(holder('c'));
  holds.begin(holder('d', { key: 'other' }));
  expect(holds.violations()).toEqual([]);
});

it('finds a token that does not rise', () => {
  const holds = new Holds();
  for (const token of [1, 2, 2]) holds.begin(holder('a', { token }))();
  expect(holds.violations()).toEqual(['token 2 of k came after 2']);
});
