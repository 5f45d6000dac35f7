import { expect, it } from 'vitest';
import { openServer } from './open-server.ts';
import { RawClient } from './raw-client.ts';

it('counts the keys that expire', async () => {
  const server = await openServer();
  const client = await RawClient.open(server.port);
  const after = async (...commands: string[]) => {
    for (const command of commands) await client.call(...command.split(' '));
    return /db0:(.*)/.exec(await client.call('INFO', 'keyspace'))?.[1];
  };
  expect(await after('SET a 1', 'SET b 1 PX 1000')).toBe('keys=2,expires=1,avg_ttl=1000');
  expect(await after('PEXPIRE a 5000', 'PEXPIRE b 3000')).toBe('keys=2,expires=2,avg_ttl=4000');
  expect(await after('PERSIST a', 'DEL b')).toBe('keys=1,expires=0,avg_ttl=0');
  expect(await after('EXPIRE a 9', 'FLUSHDB', 'SET a 1')).toBe('keys=1,expires=0,avg_ttl=0');
  client.close();
  await server.close();
});

it('reports the version of Redis that it is told to', async () => {
  const server = await openServer();
  const client = await RawClient.open(server.port);
  expect(await client.call('CONFIG', 'SET', 'reported-version', '8\r\n')).toContain('8.4.0');
  expect(await client.call('INFO', 'server')).toContain('redis_version:7.2.4\r\n');
  await client.call('CONFIG', 'SET', 'reported-version', '8.4.0');
  expect(await client.call('INFO', 'server')).toContain('redis_version:8.4.0\r\n');
  expect(await client.call('HELLO')).toContain('version\r\n$5\r\n8.4.0\r\n');
  client.close();
  await server.close();
});
