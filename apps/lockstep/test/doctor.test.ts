// @module-tag change

import { encodeSetOption } from '@lockstep/state-machine';
import { describe, expect, it, onTestFinished } from 'vitest';
import { body, Op, ZooKeeper } from '../../../test/support/zookeeper.ts';
import { etcdAddressAlarms } from '../src/adapters/etcd-address.ts';
import { resolveSettings } from '../src/settings/settings.ts';
import { operatedMember } from './operated-member.ts';

type Member = Awaited<ReturnType<typeof operatedMember>>;

it('names the prefixes that fill the quota, with history and large collections', async () => {
  const member = await operatedMember();
  const { etcd, redis } = member;
  const text = (kib: number): string => 'x'.repeat(kib * 1024);
  for (let i = 0; i < 40; i++) await etcd.put(`/registry/events/${i % 20}`, text(10));
  await etcd.put('/registry/pods/1', text(1));
  for (let i = 0; i < 300; i++) await redis('HSET', 'cache:\x1b[2J', `f${i}`, text(1));
  const zookeeper = await ZooKeeper.open(member.ports.zookeeper);
  await zookeeper.call(Op.create, body.create('/app', ''));
  for (const name of ['a', 'b'])
    await zookeeper.call(Op.create, body.create(`/app/${name}`, text(100)));
  zookeeper.close();
  for (let i = 0; i < 5000; i++) await redis('SET', `id${i}`, '');

  const usage = await member.get('usage');
  const listed = usage.prefixes.reduce((sum, { bytes }) => sum + bytes, 0);
  expect(listed / usage.bytes).toBeGreaterThan(0.99);
  expect(listed).toBeLessThanOrEqual(usage.bytes);

  await member.apply(encodeSetOption('quota-backend-bytes', Math.round(usage.bytes * 1.1)));
  const { out } = await member.run('doctor');
  expect(out).toMatch(/etcd \/registry\/events\/ 40\d(\.\d)? KiB \(\d+%\)/);
  expect(out).toMatch(/redis 'cache:\\u001b\[2J' 3\d\d/);
  expect(out).toMatch(/zookeeper \/app\/ 200/);
  expect(out).toContain('redis keys without a prefix');
});

describe('the alarm for a long hold', () => {
  const alarms = ({ cluster }: Member) =>
    cluster.view().alarms.filter(({ id }) => id === 'long-hold');

  async function holdInTurn({ redis, pass }: Member, name: (i: number) => string, ms: number) {
    for (let i = 0; i < 5; i++) {
      await redis('LOCK', 'ACQUIRE', name(i), 'worker', 'EX', 3600);
      pass(ms);
      await redis('LOCK', 'RELEASE', name(i), 'worker');
    }
  }

  async function holdWithWaiter(member: Member, name: string) {
    await member.redis('LOCK', 'ACQUIRE', name, 'leaked', 'EX', 3600);
    const waiter = await member.connect();
    waiter.call('LOCK', 'ACQUIRE', name, 'next', 'EX', 3600, 'BLOCK', 0).catch(() => {});
    await expect
      .poll(async () => (await member.get(`lock?protocol=redis&name=${name}`)).waiters)
      .toBe(1);
  }

  it('compares with the locks of the same family, and ends with the hold', async () => {
    const member = await operatedMember();
    await holdInTurn(member, (i) => `order:${i}`, 4000);
    await holdWithWaiter(member, 'order:77');
    member.pass(35_000);
    expect(alarms(member)).toEqual([]);
    member.pass(15_000);
    const { out, code } = await member.run('doctor');
    expect(out).toMatch(/The redis lock 'order:77' has been held for \d+ s while others wait/);
    expect(out).toContain('lockstep inspect');
    expect(code).not.toBe(0);
    await member.redis('LOCK', 'RELEASE', 'order:77', 'leaked');
    member.pass(2000);
    expect(alarms(member)).toEqual([]);
  });

  it('spares an election, and a lock that no client waits for', async () => {
    const member = await operatedMember();
    await holdWithWaiter(member, 'leader');
    await holdInTurn(member, () => 'report', 100);
    await member.redis('LOCK', 'ACQUIRE', 'report', 'slow', 'EX', 3600);
    member.pass(120_000);
    expect(alarms(member)).toEqual([]);
  });

  it("covers Redisson's waiters, which are in no queue", async () => {
    const member = await operatedMember(['report']);
    const owner = '0d7c9a52-3f1e-4b8a-9c6d-2e5f7a1b3c4d:1';
    const take = async () => {
      await member.redis('HINCRBY', 'report', owner, 1);
      await member.redis('PEXPIRE', 'report', 3_600_000);
    };
    const release = `redis.call('hincrby', KEYS[1], ARGV[1], -1) redis.call('del', KEYS[1])`;
    for (let i = 0; i < 5; i++) {
      await take();
      member.pass(200);
      await member.redis('EVAL', release, 1, 'report', owner);
    }
    await take();
    member.pass(40_000);
    expect(alarms(member)).toMatchObject([{ reason: expect.stringContaining("'report'") }]);
  });
});

it('notes one name in two protocols, with a command that bridges it', async () => {
  const member = await operatedMember();
  const doctor = async () => {
    const { out, code } = await member.run('doctor');
    return { code, command: /^note .*'stock'.* lockstep (bridge .*?) --admin/m.exec(out)?.[1] };
  };
  const zookeeper = await ZooKeeper.open(member.ports.zookeeper);
  onTestFinished(() => zookeeper.close());
  for (const path of ['/locks', '/locks/stock'])
    await zookeeper.call(Op.create, body.create(path, ''));
  await zookeeper.call(Op.create, body.create(`/locks/stock/${'a'.repeat(32)}__lock__`, '', 3));
  const before = await doctor();
  expect(before.command).toBeUndefined();

  const take = () => member.redis('LOCK', 'ACQUIRE', 'stock', 'me', 'EX', 3600);
  await member.redis('SELECT', 3);
  await take();
  const command = 'bridge add stock --redis stock --redis-db 3 --zookeeper /locks/stock';
  expect(await doctor()).toEqual({ code: before.code, command });

  await member.redis('LOCK', 'RELEASE', 'stock', 'me');
  await member.run(...command.split(' '));
  expect([await take(), await doctor()]).toEqual([null, before]);
});

it("gives a note, and no warning, about a single member's loopback URL", async () => {
  const member = await operatedMember();
  const settings = resolveSettings({ 'listen-etcd': '0.0.0.0:2379' }, {}, {});
  member.cluster.addCheck(() => etcdAddressAlarms(settings));
  member.pass(2000);
  const { out } = await member.run('doctor');
  expect(out).not.toContain('[local-address]');
  expect(out).toMatch(/^note .* the member list gives 127.0.0.1:2379.*--advertise-etcd/m);
});
