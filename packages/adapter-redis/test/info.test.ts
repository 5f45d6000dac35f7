import { encodeSetOption } from '@lockstep/state-machine';
import { expect, it } from 'vitest';
import { connected } from './connected.ts';
import { openServer } from './open-server.ts';
import { RawClient } from './raw-client.ts';

it('counts the keys that expire', async () => {
  const { client } = await connected();
  const after = async (...commands: string[]) => {
    for (const command of commands) await client.call(...command.split(' '));
    return /db0:(.*)/.exec(await client.call('INFO', 'keyspace'))?.[1];
  };
  expect(await after('SET a 1', 'SET b 1 PX 1000')).toBe('keys=2,expires=1,avg_ttl=1000');
  expect(await after('PEXPIRE a 5000', 'PEXPIRE b 3000')).toBe('keys=2,expires=2,avg_ttl=4000');
  expect(await after('PERSIST a', 'DEL b')).toBe('keys=1,expires=0,avg_ttl=0');
  expect(await after('EXPIRE a 9', 'FLUSHDB', 'SET a 1')).toBe('keys=1,expires=0,avg_ttl=0');
});

it('reports the limit and the traffic that redis_exporter reads', async () => {
  const server = await openServer();
  const [client, other] = [await RawClient.open(server.port), await RawClient.open(server.port)];
  const field = async (name: string) =>
    Number(new RegExp(`\\n${name}:(\\d+)`).exec(await client.call('INFO'))?.[1]);
  await other.call('ECHO', 'x'.repeat(100_000));
  other.close();
  await expect.poll(() => field('connected_clients')).toBe(1);
  const traffic = async () => [
    await field('total_net_input_bytes'),
    await field('total_net_output_bytes'),
  ];
  expect(Math.min(...(await traffic()))).toBeGreaterThan(100_000);
  await client.call('CONFIG', 'RESETSTAT');
  expect(Math.max(...(await traffic()))).toBeLessThan(10_000);
  for (const [quota, shown] of [
    [50_000, 50_000],
    [-1, 0],
  ]) {
    server.replica.submit(encodeSetOption('quota-backend-bytes', quota));
    await expect.poll(() => field('maxmemory')).toBe(shown);
  }
  client.close();
  await server.close();
});

it('reports the version of Redis that it is told to', async () => {
  const { client } = await connected();
  expect(await client.call('CONFIG', 'SET', 'reported-version', '8\r\n')).toContain('8.4.0');
  expect(await client.call('INFO', 'server')).toContain('redis_version:7.2.4\r\n');
  await client.call('CONFIG', 'SET', 'reported-version', '8.4.0');
  expect(await client.call('INFO', 'server')).toContain('redis_version:8.4.0\r\n');
  expect(await client.call('HELLO')).toContain('version\r\n$5\r\n8.4.0\r\n');
});

it('keeps the newest slow commands while the length of SLOWLOG changes', async () => {
  const { client } = await connected();
  let written = 0;
  const shownAfter = async (length: number, writes: number) => {
    await client.call('CONFIG', 'SET', 'slowlog-max-len', String(length));
    await client.call('CONFIG', 'SET', 'slowlog-log-slower-than', '0');
    for (let i = 0; i < writes; i++) await client.call('SET', `k${++written}`, 'x');
    await client.call('CONFIG', 'SET', 'slowlog-log-slower-than', '-1');
    return (await client.call('SLOWLOG', 'GET', '-1')).match(/k\d+/g)?.join(' ');
  };
  expect(await shownAfter(3, 7)).toBe('k7 k6 k5');
  expect(await shownAfter(200, 2)).toBe('k9 k8 k7 k6 k5');
  // The command that turns SLOWLOG on is an entry too.
  expect(await shownAfter(3, 1)).toBe('k10 k9');
  expect(await shownAfter(0, 2)).toBeUndefined();
});
