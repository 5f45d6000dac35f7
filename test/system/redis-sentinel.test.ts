import { afterAll, expect, it } from 'vitest';
import { RawClient } from '../../packages/adapter-redis/test/raw-client.ts';
import { Cluster, type Member } from '../support/cluster.ts';
import { freePorts } from '../support/ports.ts';
import { addTenant } from '../support/tenants.ts';
import { until } from '../support/until.ts';

let cluster: Cluster;

afterAll(() => cluster?.stop());

it('Sentinel ports name the leader, and tell of the next', async () => {
  const ports = await freePorts(3);
  const portOf = ({ name }: Member) => ports[Number(name.slice(1)) - 1]!;
  const prepare = (member: Member) =>
    void (member.args as string[]).push('--listen-redis-sentinel', `127.0.0.1:${portOf(member)}`);
  cluster = await Cluster.start(3, ['--redis-password=secret', '--redis-sentinel-no-auth'], {
    prepare,
  });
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
