// @module-tag release

import { expect, it } from 'vitest';
import { RawClient } from '../../packages/adapter-redis/test/raw-client.ts';
import { Cluster, type Member } from '../support/cluster.ts';
import { FaultyCluster } from '../support/faulty-cluster.ts';
import { freePorts } from '../support/ports.ts';
import { addTenant } from '../support/tenants.ts';
import { transferLeader } from '../support/transfer-leader.ts';
import { until } from '../support/until.ts';

async function startWithSentinels(flags: string[]) {
  const ports = await freePorts(3);
  const portOf = ({ name }: Member) => ports[Number(name.slice(1)) - 1]!;
  const prepare = (member: Member) =>
    void (member.args as string[]).push('--listen-redis-sentinel', `127.0.0.1:${portOf(member)}`);
  return { cluster: await Cluster.start(3, flags, { prepare }), portOf };
}

it('Sentinel ports name the leader, and tell of the next', async ({ onTestFinished }) => {
  const { cluster, portOf } = await startWithSentinels([
    '--redis-password=secret',
    '--redis-sentinel-no-auth',
  ]);
  onTestFinished(() => cluster.stop());
  const lost = await cluster.leader();
  const staying = cluster.members.filter((member) => member !== lost);
  const open = async (port: number) => {
    const client = await RawClient.open(port);
    await client.call('AUTH', 'secret');
    return client;
  };
  const sentinels = await Promise.all(staying.map(portOf).map(open));
  sentinels.push(await RawClient.open(portOf(staying[0]!)));
  const plain = await open(staying[0]!.ports.redis);
  await plain.call('PSUBSCRIBE', '*');
  for (const sentinel of sentinels) {
    await expect
      .poll(() => sentinel.call('SENTINEL', 'get-master-addr-by-name', 'orders'))
      .toContain(`\r\n${lost.ports.redis}\r\n`);
    await sentinel.call('SUBSCRIBE', '+switch-master');
  }

  // One tenant neither uses up the names of another, nor learns them.
  const admin = `127.0.0.1:${staying[0]!.ports.admin}`;
  await until(async () => (await staying[0]!.status())!.self.featureLevel >= 4, 60_000);
  const [greedy, modest] = [await open(portOf(staying[0]!)), await open(portOf(staying[0]!))];
  for (const [client, name, count] of [
    [greedy, 'greedy', 70],
    [modest, 'modest', 1],
  ] as const) {
    await client.call('AUTH', await addTenant(admin, name));
    for (let i = 0; i < count; i++)
      await client.call('SENTINEL', 'get-master-addr-by-name', name + i);
  }
  await modest.call('SUBSCRIBE', '+switch-master');

  await lost.stop('SIGKILL');
  expect(await modest.next()).toContain('mymaster ');
  expect(await modest.next()).toContain('modest0 ');
  const next = staying.map(({ ports }) => ports.redis).join('|');
  for (const sentinel of sentinels) {
    expect(await sentinel.next()).toContain('mymaster ');
    expect(await sentinel.next()).toMatch(new RegExp(`orders \\S+ \\d+ 127.0.0.1 (${next})\r`));
  }
  expect(await plain.call('PING')).toContain('pong');
  for (const client of [...sentinels, plain, greedy, modest]) client.close();
});

it.for(['SIGTERM', 'SIGKILL', 'SIGSTOP', 'its last client leaves'] as const)(
  'a master with clients stays through leader transfers and restarts of others, until %s',
  async (end, { onTestFinished }) => {
    const { cluster, portOf } = await startWithSentinels([]);
    onTestFinished(() => cluster.stop());
    const named = async (member: Member) => {
      const sentinel = await RawClient.open(portOf(member));
      const reply = await sentinel.call('SENTINEL', 'get-master-addr-by-name', 'mymaster');
      sentinel.close();
      return cluster.members.find(({ ports }) => reply.includes(`\r\n${ports.redis}\r\n`))?.name;
    };
    const master = await cluster.leader();
    const others = cluster.members.filter((member) => member !== master);
    for (const member of others)
      await until(async () => (await named(member)) === master.name, 30_000);
    let client = await RawClient.open(master.ports.redis);
    await client.call('SET', 'k', 'v');
    const listener = await RawClient.open(portOf(others[1]!));
    await listener.call('SUBSCRIBE', '+switch-master');

    for (const next of others) await transferLeader(cluster, next);
    await others[0]!.stop('SIGTERM');
    others[0]!.start();
    await until(async () => (await named(others[0]!).catch(() => undefined)) !== undefined, 30_000);
    client.close();
    for (const member of cluster.members) await named(member);
    client = await RawClient.open(master.ports.redis);
    for (const member of cluster.members) expect(await named(member)).toBe(master.name);
    expect(await listener.call('PING')).toContain('pong');

    if (end === 'its last client leaves') client.close();
    else if (end === 'SIGSTOP') master.signal(end);
    else await master.stop(end);
    expect(await listener.next()).toContain(
      `${master.ports.redis} 127.0.0.1 ${others[1]!.ports.redis}\r`,
    );
    await expect.poll(() => named(others[0]!)).toBe(others[1]!.name);
    if (end === 'SIGSTOP') master.signal('SIGCONT');
    for (const each of [client, listener]) each.close();
  },
);

it('replaces a master that cannot hear the leader, before it disconnects its clients', async ({
  onTestFinished,
}) => {
  const faulty = await FaultyCluster.start();
  onTestFinished(() => faulty.stop());
  const master = await faulty.cluster.leader();
  const leader = faulty.others(master)[0]!;
  const client = await RawClient.open(master.ports.redis);
  await client.call('SET', 'k', 'v');
  const listener = await RawClient.open(faulty.sentinelPort(leader));
  await listener.call('SUBSCRIBE', '+switch-master');
  await transferLeader(faulty.cluster, leader);
  expect(await listener.call('PING')).toContain('pong');

  faulty.delayOneWay(leader, master);
  expect(await listener.next()).toContain(
    `${master.ports.redis} 127.0.0.1 ${leader.ports.redis}\r`,
  );
  expect(await client.call('PING')).toBe('+PONG\r\n');
  for (const each of [client, listener]) each.close();
});
