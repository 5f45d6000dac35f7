import { describe, expect, it } from 'vitest';
import { dataLimitBytes, largerHeapBytes, MIB, oldSpaceOption } from '../src/member/memory-size.ts';

const facts = (total: number, heap: number, isExplicit = false) => ({
  totalBytes: total * MIB,
  heapBytes: heap * MIB,
  isExplicit,
});

describe('memory sizing', () => {
  it('raises the heap to half of the memory unless the operator chose one', () => {
    expect(largerHeapBytes(facts(32_768, 4096))).toBe(16_384 * MIB);
    expect(largerHeapBytes(facts(32_768, 4096, true))).toBeUndefined();
    expect(largerHeapBytes(facts(2048, 950))).toBeUndefined();
  });

  it.each([
    ['a small explicit heap', facts(32_768, 256, true), 86],
    ['a container below the smallest default heap', facts(256, 256), 35],
    ['an explicit heap beyond the container', facts(1024, 4096, true), 291],
    ['a heap with no room at all', facts(1024, 32, true), 2],
  ])('limits data for %s', (_, given, mebibytes) => {
    expect(dataLimitBytes(given)).toBe(mebibytes * MIB);
  });

  it('reads the last heap option in any spelling', () => {
    expect(oldSpaceOption('--max-old-space-size=100 --max_old_space_size=200')).toBe(200);
    expect(oldSpaceOption('--max-semi-space-size=4')).toBeUndefined();
  });
});
