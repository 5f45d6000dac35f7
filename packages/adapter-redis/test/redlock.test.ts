import { expect, it } from 'vitest';
import { freePorts } from '../../../test/support/ports.ts';
import { openServer } from './open-server.ts';
import { RawClient } from './raw-client.ts';

it('keeps an instance for Redlock apart from all others, whatever they are sent', async () => {
  const ports = await freePorts(2);
  const server = await openServer({ redlockAddresses: ports.map((port) => `127.0.0.1:${port}`) });
  const [common, one, other] = (await Promise.all(
    [server.port, ...ports].map((port) => RawClient.open(port)),
  )) as [RawClient, RawClient, RawClient];
  for (const client of [common, one, other]) await client.call('SET', 'lock', 'me', 'NX');
  const kept = async () => Promise.all([common, one, other].map((it) => it.call('DBSIZE')));
  expect(await kept()).toEqual([':1\r\n', ':1\r\n', ':1\r\n']);

  for (const words of [
    ['COPY', 'lock', 'lock', 'DB', '1'],
    ['MOVE', 'lock', '1'],
    ['SELECT', '1'],
    ['EVAL', "return redis.call('SELECT', 1)", '0'],
  ]) {
    expect(await one.call(...words)).toContain('DB index is out of range');
  }
  expect(await common.call('SELECT', '16')).toContain('DB index is out of range');
  expect(await one.call('SELECT', '0')).toBe('+OK\r\n');
  await one.call('MULTI');
  await one.call('SELECT', '0');
  await one.call('GET', 'lock');
  expect(await one.call('EXEC')).toBe('*2\r\n+OK\r\n$2\r\nme\r\n');

  expect(await common.call('FLUSHALL')).toBe('+OK\r\n');
  expect(await kept()).toEqual([':0\r\n', ':1\r\n', ':1\r\n']);
  await common.call('SET', 'lock', 'me');
  const script = "redis.call('SELECT', 0) return redis.call('FLUSHALL')";
  expect(await one.call('EVAL', script, '0')).toBe('+OK\r\n');
  expect(await kept()).toEqual([':1\r\n', ':0\r\n', ':1\r\n']);
  for (const client of [common, one, other]) client.close();
  await server.close();
});
