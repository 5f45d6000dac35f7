import { expect, it } from 'vitest';
import { DiskPace } from '../src/disk-pace.ts';

function after(...runs: [count: number, ms: number][]) {
  const pace = new DiskPace();
  for (const [count, ms] of runs) for (let i = 0; i < count; i++) pace.wrote(ms);
  return pace;
}

it('writes on the main thread only small records, and only while the disk is fast', () => {
  const fast = after([20, 0.2]);
  expect([fast.isInline(2048), fast.isInline(2049)]).toEqual([true, false]);
  expect(after([5, 0.2]).isInline(100)).toBe(false);
  expect(after([100, 1.5]).isInline(100)).toBe(false);
  expect(after([100, 0.2], [1, 2]).isInline(100)).toBe(true);
  expect(after([100, 0], [1, 8]).isInline(100)).toBe(false);
  expect(after([100, 0.2], [1, 500], [20, 0.2]).isInline(100)).toBe(false);
});
