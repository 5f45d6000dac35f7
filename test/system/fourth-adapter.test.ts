// @module-tag release

import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { Cluster } from '../support/cluster.ts';
import { freePorts } from '../support/ports.ts';
import { Redis } from '../support/redis.ts';
import { until } from '../support/until.ts';

let cluster: Cluster;
let ports: number[];
const ask = async (member, request) =>
  (await text(connect(ports[member], '127.0.0.1').end(`${request}\n`))).trim();

beforeAll(async () => {
  ports = await freePorts(3);
  cluster = await Cluster.start(3, [], {
    main: fileURLToPath(new URL('../support/member-with-line-adapter.ts', import.meta.url)),
    env: (name) => ({
      LINE_ADDRESS: `127.0.0.1:${ports[Number(name.slice(1)) - 1]}`,
    }),
  });
});
afterAll(() => cluster?.stop());

it('shares the token counter, the lock list and the member records with the built-in protocols', async () => {
  const [first, second] = cluster.members;
  const token = Number((await ask(0, 'ACQUIRE job alice 60000')).split(' ')[1]);
  expect(await ask(1, 'ACQUIRE job bob 60000')).toBe('BUSY alice');
  // It stays open: after a stall, a member drops the lock requests of half-closed connections.
  const redis = await Redis.open(first.ports.redis);
  expect(await redis.call('SET', 'other', 'me', 'NX', 'PX', 60_000, 'FENCE')).toBe(token + 1);
  redis.close();
  expect((await second.locks()).locks).toMatchObject([
    { door: 'line', name: 'job', holder: 'alice', token },
    { door: 'redis', name: 'other', holder: 'me', token: token + 1 },
  ]);
  const { self } = await first.status();
  expect(self.addresses.line).toBe(`127.0.0.1:${ports[0]}`);
  const metrics = await (await fetch(`http://127.0.0.1:${first.ports.admin}/metrics`)).text();
  expect(metrics).toContain('lockstep_request_duration_seconds_count{protocol="line"} 1\n');
});

it('ends a lock with its time, and refuses bad lines', async () => {
  expect(await ask(0, 'ACQUIRE brief alice 50')).toMatch(/^OK \d+$/);
  await until(async () => (await ask(2, 'HOLDER brief')) === 'FREE', 30_000);
  const replies = await ask(1, 'ACQUIRE brief alice 0\nHOLDER brief');
  expect(replies).toMatch(/^ERROR send ACQUIRE.*\nFREE$/);
  expect(await ask(1, 'x'.repeat(5000))).toBe('ERROR a line may have 4096 bytes');
});

it('keeps its data over a restart', async () => {
  const [, token] = (await ask(0, 'ACQUIRE kept alice 600000')).split(' ');
  const member = cluster.members[2];
  await member.stop('SIGTERM');
  expect(member.exitCode).toBe(0);
  member.start();
  await cluster.allHealthy();
  expect(await ask(2, 'HOLDER kept')).toBe(`HELD alice ${token}`);
});
