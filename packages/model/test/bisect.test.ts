import { expect, it } from 'vitest';
import { bisect } from '../src/bisect.ts';

it.each([0, 3, 2 ** 40])('finds every boundary in ranges that begin at %d', (low) => {
  for (let high = low; high < low + 9; high++) {
    for (let first = low; first <= high; first++) {
      expect(bisect(low, high, (at) => at < first)).toBe(first);
    }
  }
});
