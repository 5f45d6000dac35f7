import { expect, it, onTestFinished } from 'vitest';
import { freePort } from '../../../test/support/ports.ts';
import { openServer } from './open-server.ts';
import { RawClient } from './raw-client.ts';

async function clients(sentinelNoAuth: boolean): Promise<RawClient[]> {
  const port = await freePort();
  const sentinelAddress = `127.0.0.1:${port}`;
  const server = await openServer({ sentinelAddress, sentinelNoAuth, requirepass: 'secret' });
  onTestFinished(() => server.close());
  return Promise.all([port, server.port].map((one) => RawClient.open(one)));
}

it('a Sentinel needs the password by default', async () => {
  const [sentinel] = await clients(false);
  expect(await sentinel.call('SENTINEL', 'MASTERS')).toContain('NOAUTH');
});

it('a Sentinel without a password gives away no data and no messages', async () => {
  const [sentinel, data] = await clients(true);
  for (const line of ['SENTINEL MASTERS', 'PING', 'ROLE', 'HELLO 2', 'CLIENT SETNAME app']) {
    expect(await sentinel.call(...line.split(' ')), line).not.toMatch(/^-/);
    expect(await data.call(...line.split(' ')), line).toContain('NOAUTH');
  }
  for (const line of [
    'GET k',
    'SET k v',
    'MULTI',
    'PUBLISH +switch-master x',
    'MONITOR',
    'CLIENT LIST',
    'INFO',
    'SSUBSCRIBE a',
    'LOCK WATCH k',
  ]) {
    expect(await sentinel.call(...line.split(' ')), line).toContain('NOAUTH');
  }
  expect(await sentinel.call('SUBSCRIBE', 'orders')).toContain(':1');
  expect(await sentinel.call('PSUBSCRIBE', '*')).toContain(':2');
  await data.call('AUTH', 'secret');
  expect(await data.call('PUBLISH', 'orders', 'private')).toBe(':0\r\n');
  expect(await sentinel.call('PING')).toContain('pong');
  expect(await sentinel.call('PUNSUBSCRIBE')).toContain(':1');
  expect(await sentinel.call('SUBSCRIBE', 'x'.repeat(2000))).toContain('NOAUTH');
});
