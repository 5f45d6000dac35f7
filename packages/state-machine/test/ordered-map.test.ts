import { expect, it } from 'vitest';
import { OrderedMap } from '../src/records/ordered-map.ts';

const keyOf = (number: number): string => String(number).padStart(4, '0');

it.each([0, 1, 3000])('scans what a sorted list has, after %i keys were added', (count) => {
  const map = new OrderedMap<string>();
  const all = Array.from({ length: count }, (_, at) => keyOf(at));
  map.load([...all], [...all]);
  const keys = all.filter((_, at) => at % 3 === 0 && at < 2900);
  for (const key of all) if (!keys.includes(key)) map.delete(key);
  const bounds = ['', ...[0, 1, 33, 1500, 2898, 2899, 9999].map(keyOf)];
  for (const from of bounds) {
    for (const to of [...bounds, undefined]) {
      const wanted = keys.filter((key) => key >= from && (to === undefined || key < to));
      for (const limit of [1, 40, count + 1]) {
        const found: string[] = [];
        map.scan(from, to, (_key, item) => found.push(item) < limit);
        expect(found).toEqual(wanted.slice(0, limit));
      }
    }
  }
});
