// The Redis libraries of the lock matrix work within a tenant's names.

import { setMaxListeners } from 'node:events';
import type { Socket } from 'node:net';
import { gateOf } from '@lockstep/tenants';
import { addTenant, setAuth } from '@lockstep/tenants/testing';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type OpenServer, openServer } from '../../packages/adapter-redis/test/open-server.ts';
import { Relay, splice } from '../support/relay.ts';
import { isLong } from '../support/rounds.ts';
import { SMALL_QUOTA, whileOverfull } from '../support/tenants.ts';
import type { Stage } from './bridge/matrix/contender.ts';
import { ROWS } from './bridge/matrix/rows.ts';
import { titleOf } from './bridge/matrix/table.ts';
import { testsWithFile } from './consul/servers.ts';

const ending = new AbortController();
let server: OpenServer;
let stage: Stage;

/** The drivers take no password, so a proxy logs each connection in. */
async function loggingIn(secret: string): Promise<string> {
  const serve = (client: Socket, relay: Relay): void => {
    const upstream = relay.connect(server.port).on('error', () => client.destroy());
    upstream.once('data', () => splice(client, upstream)).write(`AUTH ${secret}\r\n`);
  };
  return (await Relay.open(serve, { signal: ending.signal })).address;
}

const whileFull = (act: () => Promise<unknown>): Promise<void> =>
  whileOverfull('redis', server.port, (is) => setAuth(server.replica, is), act);

beforeAll(async () => {
  setMaxListeners(0, ending.signal);
  server = await openServer();
  // The drivers' own names: Spring's registry, tooz's member id, and a multi-lock's second lock.
  const names = ['REGISTRY', 'matrix', 'PAY:'];
  const prefixes = names.map((prefix) => ({ space: 'redis', prefix, isReadOnly: false }));
  const { secret } = await addTenant(server.replica, 'pay', { prefixes, quotaBytes: SMALL_QUOTA });
  await setAuth(server.replica, true);
  const Redis = await loggingIn(secret);
  const addresses = { Redis, etcd: Redis, ZooKeeper: Redis, Consul: Redis };
  stage = { addresses, signal: ending.signal };
});

afterAll(async () => {
  ending.abort();
  await server.close();
});

for (const [i, row] of ROWS.entries()) {
  if (row.protocol !== 'Redis') continue;
  it.runIf((isLong || !row.runner.isLong) && testsWithFile(row.runner.file))(
    titleOf(row),
    async () => {
      const refusals = () => gateOf(server.replica, server.clock).refusals();
      const before = new Set(refusals().map(({ name }) => name));
      const acquire = row.runner.open(stage, row.recipe);
      const first = await acquire(`pay:job${i}`);
      if (row.renews !== false) await first.renew?.();
      const second = acquire(`pay:job${i}`);
      await first.release();
      const held = await second;
      await whileFull(async () => {
        if (row.renews !== false) await held.renew?.();
        await held.release();
      });
      await (await acquire(`pay:job${i}`)).release();
      expect(refusals().filter(({ name }) => !before.has(name))).toEqual([]);
    },
    180_000,
  );
}

const { runner } = ROWS.find(({ library }) => library === 'Redisson')!;

it.runIf((isLong || !runner.isLong) && testsWithFile(runner.file))(
  'a full tenant releases a Redisson lock that it holds twice',
  async () => {
    const acquire = runner.open(stage, 'heldTwice');
    const held = await acquire('pay:twice');
    await whileFull(() => held.release());
    await (await acquire('pay:twice')).release();
  },
  180_000,
);
