// @module-tag release

import { expect, it, onTestFinished } from 'vitest';
import { FaultyCluster } from '../support/faulty-cluster.ts';
import { Redis } from '../support/redis.ts';
import { until } from '../support/until.ts';
import { SlowDisks } from './disks.ts';

it.skipIf(SlowDisks.missing())('a leader whose fast disk hangs loses its role', async () => {
  const faulty = await FaultyCluster.start({ disks: 'slow' });
  const { cluster } = faulty;
  onTestFinished(() => faulty.stop());
  const leader = await cluster.leader();
  const others = cluster.members.filter((member) => member !== leader);
  const client = await Redis.open(leader.ports.redis);
  // After these, a leader writes on its main thread unless the machine's own disk is slow.
  for (let i = 1; i <= 300; i++) await client.call('SET', 'count', i);
  await faulty.slowSyncs(cluster.members.indexOf(leader), 600_000);
  client.call('SET', 'other', 1).catch(() => {});

  await until(async () => {
    const views = await Promise.all(others.map((member) => member.status()));
    return views.some((view) => view?.self.role === 'leader');
  }, 60_000);
  const next = await Redis.open(others[0]!.ports.redis);
  expect(await next.call('INCR', 'count')).toBe(301);
  for (const each of [client, next]) each.close();
});
