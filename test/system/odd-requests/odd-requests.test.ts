// @module-tag release

import { expect, it } from 'vitest';
import { type Counts, runRound } from './round.ts';

it('reads back whatever odd requests have stored', { timeout: 400_000 }, async () => {
  const counts: Counts = new Map();
  await runRound(1, 2, counts);
  for (const protocol of ['etcd', 'zookeeper', 'redis', 'consul']) {
    const own = [...counts].filter(([name]) => name.startsWith(protocol));
    const accepted = own.filter(([, count]) => count.accepted > 0);
    expect(accepted.length, protocol).toBeGreaterThan(own.length / 3);
  }
});
