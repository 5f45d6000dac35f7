import { expect, test } from 'vitest';
import { nodeRandom } from '../src/member/node-ports.ts';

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
