import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { JsonEntries, jsonPieces, runWhole, sortSliced } from '../src/index.ts';

it('sorts as Array.sort does, keeping the order of equal items', async () => {
  await fc.assert(
    fc.property(fc.array(fc.nat(20), { maxLength: 700, size: 'max' }), (keys) => {
      const items = keys.map((key, at) => ({ key, at }));
      const compare = (a: { key: number }, b: { key: number }) => a.key - b.key;
      expect(runWhole(sortSliced(items, compare))).toEqual(items.toSorted(compare));
    }),
    { seed: 1, numRuns: 40 },
  );
});

it('makes a bounded number of comparisons in each step of a sort', () => {
  let comparisons = 0;
  let most = 0;
  const items = Array.from({ length: 20_000 }, (_, i) => (i * 7919) % 20_011);
  const counted = (a: number, b: number): number => {
    most = Math.max(most, ++comparisons);
    return a - b;
  };
  for (const _ of sortSliced(items, counted)) comparisons = 0;
  expect(most).toBeLessThan(500);
});

it('writes JSON as JSON.stringify does', async () => {
  await fc.assert(
    fc.property(fc.jsonValue(), fc.constantFrom('', '  '), (value, indent) => {
      expect([...jsonPieces(value, indent)].join('')).toBe(JSON.stringify(value, null, indent));
    }),
    { seed: 1, numRuns: 300 },
  );
  const value = { left: undefined, ids: new JsonEntries([[1, [2n ** 62n]]]) };
  expect([...jsonPieces(value)].join('')).toBe('{"ids":{"1":[4611686018427387904]}}');
});
