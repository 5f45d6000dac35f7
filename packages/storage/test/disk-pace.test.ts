import { expect, it } from 'vitest';
import { DiskPace } from '../src/disk-pace.ts';

it('writes on the main thread only small records, and only while the disk is fast', () => {
  const pace = new DiskPace();
  const fast = (count: number) => {
    for (let i = 0; i < count; i++) pace.wrote(0.2);
  };
  fast(7);
  expect(pace.isInline(100)).toBe(false);
  fast(1);
  expect([pace.isInline(2048), pace.isInline(2049)]).toEqual([true, false]);
  pace.wrote(3);
  fast(7);
  expect(pace.isInline(100)).toBe(false);
});
