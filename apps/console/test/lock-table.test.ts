import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { LockTable } from '../src/state/lock-table.ts';

const id = fc.record({
  protocol: fc.constantFrom('p', 'q'),
  name: fc.constantFrom('a', 'A', 'ab', 'b', 'c'),
});
const state = fc.record({
  holder: fc.constantFrom('x', 'B'),
  token: fc.nat(3),
  waiters: fc.nat(2),
});
const lock = fc.tuple(id, state).map(([first, second]) => ({ ...first, ...second }));
const step = fc.record({
  locks: fc.array(lock),
  removed: fc.array(id, { maxLength: 3 }),
  kind: fc.constantFrom('shown', 'shown', 'unseen', 'table'),
});
const view = fc.record({
  order: fc.constantFrom('waiters', 'name', 'token'),
  search: fc.constantFrom('', 'B', '2'),
  protocol: fc.constantFrom(undefined, 'p'),
  contendedOnly: fc.boolean(),
  steps: fc.array(step, { minLength: 1 }),
});

it('equals a table that is filtered and sorted anew after every change', async () => {
  const property = fc.property(fc.array(view, { maxLength: 4 }), (views) => {
    const table = new LockTable();
    const held = new Map();
    for (const { order, steps, ...filter } of views) {
      const rank = (one) => ({ waiters: 9 - one.waiters, name: 0, token: one.token })[order];
      const key = (one) => `${rank(one)} ${one.name} ${one.protocol}`;
      const isFound = ({ name, holder, token }) =>
        ({ '': true, B: /b/i.test(name + holder), 2: token === 2 })[filter.search];
      for (const { locks, removed, kind } of steps) {
        if (kind === 'table') {
          table.replace(locks, 0);
          held.clear();
        } else table.apply(locks, removed, 0);
        for (const one of removed) held.delete(one.protocol + one.name);
        for (const one of locks) held.set(one.protocol + one.name, one);
        if (kind === 'unseen') continue;
        const all = [...held.values()];
        const expected = all
          .filter((one) => isFound(one) && (filter.protocol ?? one.protocol) === one.protocol)
          .filter((one) => !filter.contendedOnly || one.waiters > 0)
          .sort((a, b) => (key(a) < key(b) ? -1 : 1));
        expect(table.view(order, filter).map((row) => row.lock)).toEqual(expected);
        expect(table.waiters).toBe(all.reduce((sum, one) => sum + one.waiters, 0));
        expect(table.contended).toBe(all.filter((one) => one.waiters > 0).length);
      }
    }
  });
  await fc.assert(property, { seed: 1, numRuns: 60 });
});

it('finds a lock by its holder once the member has named that', () => {
  const table = new LockTable();
  const held = { protocol: 'p', name: 'a', holder: 'h', token: 5, waiters: 0 };
  const found = () => table.view('name', { search: 'w7 · 10.0.0.7' }).length;
  const who = { identifier: 'w7', client: { host: '10.0.0.7' } };
  table.replace([held], 0);
  table.updateHolders([{ ...held, ...who, token: 6 }]);
  expect(found()).toBe(0);
  table.updateHolders([{ ...held, ...who }]);
  expect(found()).toBe(1);
  table.apply([{ ...held, token: 6 }], [], 800);
  expect(found()).toBe(0);
});
