// @module-tag release

import { afterAll, beforeAll, expect, it } from 'vitest';
import { Cluster } from '../support/cluster.ts';
import { Redis } from '../support/redis.ts';

const CROWD = 120;

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.start(1);
});
afterAll(() => cluster?.stop());

it('lets a crowd in without a costly request of another client between any two', async () => {
  const [member] = cluster.members;
  const careless = await Redis.open(member.ports.redis);
  for (let batch = 0; batch < 20; batch++) {
    const pairs = Array.from({ length: 2000 }, (_, i) => [`key:${batch}:${i}`, 'v']);
    expect(await careless.call('MSET', ...pairs.flat())).toBe('OK');
  }
  const listings = careless.pipeline(Array(4 * CROWD).fill(['KEYS', '*absent*']));
  let listed = 0;
  for (const listing of listings) listing.then(() => listed++).catch(() => undefined);
  await listings[4];

  // The crowd gathers in the accept queue, as the clients of a failed member do.
  member.signal('SIGSTOP');
  const crowd = await Promise.all(
    Array.from({ length: CROWD }, () => Redis.open(member.ports.redis)),
  );
  const answers = crowd.map((client) => client.call('PING'));
  const listedBefore = listed;
  member.signal('SIGCONT');
  expect(await Promise.all(answers)).toEqual(Array(CROWD).fill('PONG'));
  expect(listed - listedBefore).toBeLessThan((3 * CROWD) / 4);
  expect(listed).toBeLessThan(listings.length);
  for (const client of [careless, ...crowd]) client.close();
});
