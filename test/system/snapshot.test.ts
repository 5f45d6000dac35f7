// @module-tag release

import { spawnSync } from 'node:child_process';
import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { AuthTable, ok } from '../../packages/adapter-etcd/test/auth-table.ts';
import { Cluster, MAIN } from '../support/cluster.ts';
import { Etcd } from '../support/etcd.ts';
import { Redis } from '../support/redis.ts';
import { startRestored } from '../support/restore.ts';
import { until } from '../support/until.ts';
import { body, Op, ZooKeeper } from '../support/zookeeper.ts';

const lockstep = (...args: string[]) =>
  spawnSync(process.execPath, [MAIN, 'snapshot', ...args], { encoding: 'utf8', timeout: 60_000 });

describe('a snapshot of all protocols', () => {
  let cluster: Cluster;
  let restored: Cluster;
  let file = '';
  let token = 0;
  let lease = 0n;
  beforeAll(async () => {
    cluster = await Cluster.start(3);
    file = join(cluster.directory, 'all.snapshot');
    const { ports } = await cluster.follower();
    const [etcd, redis] = [new Etcd(ports.etcd), await Redis.open(ports.redis)];
    lease = await etcd.grant(500);
    for (let i = 0; i < 100; i++) await etcd.put(`key/${i}`, 'by etcd', 10_000, lease);
    token = Number(await redis.call('LOCK', 'ACQUIRE', 'lock', 'me', 'PX', 600_000));
    const zookeeper = await ZooKeeper.open(ports.zookeeper, 30_000);
    await zookeeper.call(Op.create, body.create('/node', 'by zookeeper'));
    for (const client of [etcd, redis, zookeeper]) client.close();
    const saved = lockstep('save', file, '--admin', `127.0.0.1:${ports.admin}`);
    expect(saved.stdout + saved.stderr).toContain('etcd 100, zookeeper');
  });
  afterAll(async () => {
    await cluster?.stop();
    await restored?.stop();
  });

  it('makes a new cluster with the same data, which goes on far ahead', async () => {
    restored = await startRestored(3, file);
    const [{ ports }] = restored.members as [(typeof restored.members)[0]];
    const [etcd, redis] = [new Etcd(ports.etcd), await Redis.open(ports.redis)];
    const found = await etcd.prefix('key/');
    expect(found.count).toBe(100);
    expect(found.header?.revision).toBeGreaterThan(2 ** 32);
    const { TTL } = await etcd.timeToLive(lease);
    expect(TTL).toBeGreaterThan(300);
    expect(Number(await redis.call('LOCK', 'ACQUIRE', 'lock', 'me', 'PX', 600_000))).toBe(token);
    const next = Number(await redis.call('LOCK', 'ACQUIRE', 'other', 'me', 'PX', 600_000));
    expect(next).toBeGreaterThan(2 ** 32);
    const zookeeper = await ZooKeeper.open(ports.zookeeper, 30_000);
    const { error } = await zookeeper.call(Op.getData, body.read('/node'));
    expect(error).toBe(0);
    for (const client of [etcd, redis, zookeeper]) client.close();
    expect(new Set(await restored.stateHashes()).size).toBe(1);
  });

  it('restored again starts above the first restore, in every protocol', async () => {
    const earlier = await Redis.open(restored.members[0]!.ports.redis);
    const issued = Number(await earlier.call('LOCK', 'ACQUIRE', 'last', 'me', 'PX', 600_000));
    earlier.close();
    await restored.stop();
    restored = await startRestored(1, file);
    const { ports } = restored.members[0]!;
    const [etcd, redis] = [new Etcd(ports.etcd), await Redis.open(ports.redis)];
    const floor = Number((await etcd.prefix('key/')).header?.revision);
    expect(floor).toBeGreaterThan(issued);
    const next = Number(await redis.call('LOCK', 'ACQUIRE', 'last', 'me', 'PX', 600_000));
    expect(next).toBeGreaterThan(floor);
    const script = "return tostring(redis.call('LOCK', 'TOKEN', KEYS[1]))";
    expect(await redis.call('EVAL', script, 1, 'last')).toBe(String(next));
    const zookeeper = await ZooKeeper.open(ports.zookeeper, 30_000);
    await zookeeper.call(Op.create, body.create('/after', ''));
    const czxid = Number((await zookeeper.get('/after'))?.czxid);
    const revision = Number((await etcd.put('after', 'x')).header?.revision);
    expect([czxid - next, revision - czxid]).toEqual([2, 1]);

    const key = Buffer.from('after');
    const stale = etcd.watch({ key, startRevision: issued + 1 });
    const fresh = etcd.watch({ key, startRevision: floor });
    await until(() => stale.canceled !== undefined && fresh.events > 0, 20_000);
    expect(Number(stale.canceled?.compactRevision)).toBe(floor);
    for (const client of [stale, fresh, etcd, redis, zookeeper]) client.close();
  });

  it('goes further with --bump-revision', async () => {
    await restored.stop();
    restored = await startRestored(1, file, '--bump-revision', '50000000000000');
    const revision = (await restored.members[0]!.status())?.self.revision;
    expect(revision).toBeGreaterThan(5e13);
    expect(revision).toBeLessThan(5.01e13);
  });

  it('makes a directory that only its owner may read', () => {
    const data = join(cluster.directory, 'private');
    expect(lockstep('restore', file, '--data-dir', data).status).toBe(0);
    expect(statSync(join(data, 'images')).mode & 0o077).toBe(0);
  });

  it('ends logins: whoever knows a token of before must log in again', async () => {
    const { ports } = cluster.members[0]!;
    const users = new AuthTable(`http://127.0.0.1:${ports.etcd}`);
    await users.setUp();
    const range = { key: Buffer.from('a').toString('base64') };
    expect(await users.ask('alice', 'kv/range', range)).toBe(ok);
    const saved = join(cluster.directory, 'users.snapshot');
    expect(lockstep('save', saved, '--admin', `127.0.0.1:${ports.admin}`).status).toBe(0);
    const fresh = await startRestored(1, saved);
    const there = users.at(`http://127.0.0.1:${fresh.members[0]!.ports.etcd}`);
    const outcome = await there.ask('alice', 'kv/range', range);
    await fresh.stop();
    expect(outcome).toBe('16 etcdserver: invalid auth token');
  });

  it('is refused when a byte of it is another, or when it is cut', () => {
    const bytes = readFileSync(file);
    const broken = join(cluster.directory, 'broken.snapshot');
    const refusal = (contents: Buffer): string => {
      writeFileSync(broken, contents);
      const data = join(cluster.directory, 'nobody');
      const { status, stderr } = lockstep('restore', broken, '--data-dir', data);
      return `${status} ${stderr}`;
    };
    expect(refusal(bytes.subarray(0, -100))).toMatch(/^1 lockstep: .*truncated/);
    bytes[bytes.length >> 1]! ^= 1;
    expect(refusal(bytes)).toMatch(/^1 lockstep: .*(damaged|truncated)/);
    expect(refusal(Buffer.alloc(10_000))).toMatch(/^1 lockstep: .*not a Lockstep or etcd snap/);
  });
});
