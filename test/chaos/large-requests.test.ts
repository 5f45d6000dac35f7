// @module-tag search

// Lock holders at every member, beside a client that sends the largest Redis requests. These tests
// need a quiet machine, because a busy one causes elections too.
import { afterEach, describe, expect, it, onTestFinished } from 'vitest';
import { Cluster, type Member } from '../support/cluster.ts';
import { Etcd } from '../support/etcd.ts';
import { reportFigure } from '../support/figures.ts';
import { HeldSessions } from '../support/held-sessions.ts';
import { freePort } from '../support/ports.ts';
import { Redis } from '../support/redis.ts';
import { encodeBatch, expectBatch, inMulti } from '../support/redis-batch.ts';
import { isLong } from '../support/rounds.ts';
import { pass, until } from '../support/until.ts';
import { PeerNetwork } from './peer-network.ts';

const LEASE_MS = 10_000;
const MIB = 1024 * 1024;
const names = (count: number): string[] => Array.from({ length: count }, (_, i) => `key:${i}`);

let cluster: Cluster;

/** Fails if a lease ends, also by the holder's own clock: it counts from its last request. */
async function keepRenewing(renew: () => Promise<boolean>, isOver: () => boolean): Promise<void> {
  for (let confirmedMs = performance.now(), isLast = false; !isLast;) {
    await pass(Math.max(0, LEASE_MS / 3 - (performance.now() - confirmedMs)));
    isLast = isOver();
    const sentMs = performance.now();
    expect(await renew()).toBe(true);
    expect(performance.now() - confirmedMs).toBeLessThan(LEASE_MS);
    reportFigure('beside large requests: a renewal, ms', performance.now() - sentMs);
    confirmedMs = sentMs;
  }
}

async function holdAt({ name, ports }: Member, isOver: () => boolean): Promise<void> {
  const [redis, etcd] = [await Redis.open(ports.redis), new Etcd(ports.etcd)];
  onTestFinished(() => redis.close());
  onTestFinished(() => etcd.close());
  const lease = await etcd.grant(LEASE_MS / 1000);
  expect(await redis.call('SET', name, 'me', 'NX', 'PX', LEASE_MS)).toBe('OK');
  await Promise.all([
    keepRenewing(async () => (await redis.call('PEXPIRE', name, LEASE_MS)) === 1, isOver),
    keepRenewing(async () => Number((await etcd.keepAlive(lease)).TTL) > 0, isOver),
  ]);
}

async function expectNoLoss(work: () => Promise<void>): Promise<void> {
  const leader = await cluster.leader();
  const { term } = (await leader.status())!.self;
  const ports = cluster.members.map((member) => member.ports.zookeeper);
  const sessions = await HeldSessions.open(ports, 3, LEASE_MS);
  onTestFinished(() => sessions.close());
  let isOver = false;
  await Promise.all([
    ...cluster.members.map((member) => holdAt(member, () => isOver)),
    work().finally(() => (isOver = true)),
  ]);
  expect((await leader.status())!.self, leader.output).toMatchObject({ role: 'leader', term });
  // A client that is between two members learns only at the next one whether its session lives.
  await until(() => sessions.connected + sessions.lost === 3, LEASE_MS);
  expect({ lost: sessions.lost, connected: sessions.connected }).toEqual({ lost: 0, connected: 3 });
  expect(new Set(await cluster.stateHashes()).size).toBe(1);
}

describe.runIf(isLong)('no leader, lease or session is lost', { timeout: 600_000 }, () => {
  afterEach(() => cluster.stop());

  it('beside a loop of the largest requests, at each member in turn', async () => {
    const keys = names(209_998);
    const batches = [
      inMulti(keys.slice(0, 110_000).map((key) => ['SET', key, key.padEnd(160)])),
      [
        ['KEYS', '*'],
        ['MGET', ...keys],
      ],
      [['DEL', ...keys]],
      [['SADD', 'set', ...keys]],
      Array(4).fill(['SMEMBERS', 'set']),
      [['SREM', 'set', ...keys]],
      [['SET', 'large', 'x'.repeat(20 * MIB - 100)]],
    ].map(encodeBatch);
    cluster = await Cluster.start(3);
    await expectNoLoss(async () => {
      for (const { ports } of cluster.members) {
        for (const batch of batches) await expectBatch(ports.redis, batch);
      }
    });
  });

  it('while 16 MiB from a follower cross links of 8 Mbit/s', async () => {
    const network = new PeerNetwork();
    onTestFinished(() => network.close());
    cluster = await Cluster.start(3, [], {
      peerProxy: async (_, port) => network.proxy(port, await freePort()),
    });
    for (const member of [1, 2, 3]) network.narrow(member, (member % 3) + 1, 8_000_000, 20);
    const { ports } = await cluster.follower();
    const batch = encodeBatch(inMulti(names(1024).map((key) => ['SET', key, key.padEnd(16_384)])));
    await expectNoLoss(() => expectBatch(ports.redis, batch, '*1024\r\n+OK'));
  });
});
