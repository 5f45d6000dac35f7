import { describe, expect, it } from 'vitest';
import { SortedNames } from '../src/state/sorted-names.ts';
import { RandomRequests } from './random-requests.ts';

const nameOf = (number: number): string => `node-${String(number).padStart(10, '0')}`;

describe('SortedNames', () => {
  it('holds what a sorted set would, in whatever order names come and go', () => {
    const random = new RandomRequests(7, '/');
    const names = new SortedNames();
    const expected = new Set<string>();
    let differences = 0;
    for (let step = 0; step < 20_000; step++) {
      const name = nameOf(random.below(5000));
      // Grows for half of the time, then shrinks.
      const removes = (random.below(3) === 0) === step < 10_000;
      const known = expected.has(name);
      const changed = removes ? names.delete(name) : names.add(name);
      if (removes) expected.delete(name);
      else expected.add(name);
      if (changed !== (removes === known) || names.size !== expected.size) differences++;
      if (step % 2000 === 0) expect(names.list()).toEqual([...expected].sort());
    }
    expect(differences).toBe(0);
    for (const name of expected) names.delete(name);
    expect(names.list()).toEqual([]);
    expect(names.add('a')).toBe(true);
    expect(names.list()).toEqual(['a']);
  });

  it('keeps names that come in order, as sequential nodes do', () => {
    const names = new SortedNames();
    const expected = Array.from({ length: 3000 }, (_, i) => nameOf(i));
    for (const name of expected) names.add(name);
    expect(names.list()).toEqual(expected);
  });
});
