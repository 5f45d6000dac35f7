import { SINCE } from '@lockstep/model';
import { expect, it, onTestFinished } from 'vitest';
import { keepAlive } from '../src/state/idle-timeout.ts';
import { openServer } from './open-server.ts';
import { RawClient } from './raw-client.ts';

const OK = '+OK\r\n';
const PONG = '+PONG\r\n';

async function start(level?: number) {
  const server = await openServer({}, undefined, level);
  onTestFinished(() => server.close());
  async function connect(line = 'PING'): Promise<RawClient> {
    const client = await RawClient.open(server.port);
    onTestFinished(() => client.close());
    expect(await client.call(...line.split(' '))).not.toMatch(/^-/);
    return client;
  }
  const active = await connect();
  async function pass(seconds: number): Promise<void> {
    for (let step = 0; step < 10 * seconds; step++) {
      server.clock.advance(100);
      expect(await active.call('SET', 'active', 'yes')).toBe(OK);
    }
  }
  return { connect, active, pass, server };
}

it('closes a connection that is idle for longer than `timeout`, and not before', async () => {
  const { connect, active, pass } = await start();
  const [leaked, slow] = [await connect(), await connect()];
  expect(await active.call('CONFIG', 'SET', 'timeout', '3')).toBe(OK);
  expect(await active.call('CONFIG', 'GET', 'timeout')).toContain('\r\n3\r\n');
  for (let round = 0; round < 2; round++) {
    await pass(3);
    expect(await slow.call('PING')).toBe(PONG);
  }
  await leaked.whenClosed();
  expect(await active.call('CONFIG', 'SET', 'timeout', '0')).toBe(OK);
  await pass(6);
  expect(await slow.call('PING')).toBe(PONG);
});

it('counts what it sends as activity, as Redis does', async () => {
  const { connect, active, pass } = await start();
  const cache = await connect('HELLO 3');
  expect(await cache.call('CLIENT', 'TRACKING', 'ON', 'BCAST', 'PREFIX', 'k')).toBe(OK);
  expect(await active.call('CONFIG', 'SET', 'timeout', '2')).toBe(OK);
  for (let round = 0; round < 3; round++) {
    await pass(2);
    await active.call('SET', 'k', 'v');
    expect(await cache.next()).toContain('invalidate');
  }
  await pass(4);
  await cache.whenClosed();
});

it('spares waiters, subscribers and SESSION holders until they are done', async () => {
  const { connect, active, pass } = await start();
  const leaked = await connect('CONFIG SET timeout 2');
  const subscriber = await connect('SUBSCRIBE news');
  const holder = await connect('LOCK ACQUIRE job me SESSION');
  const lasting = await connect('LOCK ACQUIRE data me SESSION REENTRANT');
  const waiter = await connect();
  const popped = waiter.call('BLPOP', 'jobs', '0');
  await expect.poll(() => active.call('INFO', 'clients')).toContain('blocked_clients:1');
  await pass(5);
  await leaked.whenClosed();
  await active.call('LPUSH', 'jobs', 'first');
  expect(await popped).toContain('first');
  await pass(2);
  expect(await waiter.call('PING')).toBe(PONG);
  expect(await subscriber.call('UNSUBSCRIBE')).toContain('news');
  expect(await holder.call('LOCK', 'RELEASE', 'job', 'me')).toBe(':1\r\n');
  await pass(4);
  await Promise.all([waiter, subscriber, holder].map((client) => client.whenClosed()));
  expect(await lasting.call('PING')).toBe(PONG);
});

it.each([
  ['-1', 'must be between 0 and 2147483647 inclusive'],
  ['2147483648', 'must be between 0 and 2147483647 inclusive'],
  ['5s', "couldn't be parsed into an integer"],
])('refuses the timeout %s as Redis does', async (value, why) => {
  const { active } = await start();
  expect(await active.call('CONFIG', 'SET', 'timeout', value)).toContain(why);
});

it('accepts only 0 at a held level', async () => {
  const { active } = await start(SINCE.redisIdleTimeout - 1);
  expect(await active.call('CONFIG', 'SET', 'timeout', '0')).toBe(OK);
  expect(await active.call('CONFIG', 'SET', 'timeout', '5')).toContain("always '0'");
});

it.each([
  [SINCE.redisStoredKeepAlive, 60],
  [SINCE.redisStoredKeepAlive - 1, 300],
])(
  'at level %i, the cluster stores %i after `CONFIG SET tcp-keepalive 60`',
  async (level, stored) => {
    const { active, server } = await start(level);
    expect(await active.call('CONFIG', 'GET', 'tcp-keepalive')).toContain('\r\n300\r\n');
    expect(await active.call('CONFIG', 'SET', 'tcp-keepalive', '60')).toBe(OK);
    expect(await active.call('CONFIG', 'GET', 'tcp-keepalive')).toContain('\r\n60\r\n');
    expect(server.replica.state.option(keepAlive)).toBe(stored);
  },
);
