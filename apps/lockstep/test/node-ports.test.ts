import { expect, test, vi } from 'vitest';
import { nodeClock, nodeRandom } from '../src/member/node-ports.ts';

test('nobody gets random bytes that somebody else had', () => {
  const seen = new Set<string>();
  const bytes = (length: number): string => {
    const secret = Buffer.alloc(length);
    nodeRandom.fill(secret);
    return secret.toString('hex');
  };
  for (let i = 0; i < 2000; i++) {
    seen.add(bytes(16)).add(nodeRandom.u32().toString());
    if (i % 100 === 0) seen.add(bytes(4096)).add(bytes(10_000).slice(-64));
  }
  // Two equal numbers of 32 bits among 2000 are seen once in two thousand runs; three never.
  expect(seen.size).toBeGreaterThan(4040 - 3);
});

test('a timer of more than 24 days fires on time and can be cancelled', () => {
  vi.useFakeTimers();
  const day = 86_400_000;
  const fired: string[] = [];
  nodeClock.setTimer(100 * day, () => fired.push('kept'));
  const cancelled = nodeClock.setTimer(100 * day, () => fired.push('cancelled'));
  vi.advanceTimersByTime(100 * day - 1);
  expect(fired).toEqual([]);
  cancelled.cancel();
  vi.advanceTimersByTime(1);
  vi.useRealTimers();
  expect(fired).toEqual(['kept']);
});
