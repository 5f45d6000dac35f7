// The time limits of docs/compatibility/redis.md, each from both sides.
import { Socket } from 'node:net';
import { FEATURE_LEVEL, type StateMachine } from '@lockstep/state-machine';
import { expect, it, onTestFinished, vi } from 'vitest';
import { resolveCommand } from '../src/commands/command-table.ts';
import { keepAliveMs } from '../src/session/idle-connections.ts';
import { redirect } from '../src/session/redirect.ts';
import { RedisServer } from '../src/session/server.ts';
import { connected } from './connected.ts';
import { openServer } from './open-server.ts';
import { RawClient } from './raw-client.ts';

const turn = () => new Promise((resolve) => setImmediate(resolve));

async function until(isDone: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await isDone())) await turn();
}

async function another(port: number): Promise<RawClient> {
  const client = await RawClient.open(port);
  onTestFinished(() => client.close());
  return client;
}

const blocked = (client: RawClient, count: number) =>
  until(async () => (await client.call('INFO', 'clients')).includes(`blocked_clients:${count}\r`));

it('probes a waiter and a SESSION holder after 30 s at most', async () => {
  const accept = vi.spyOn(RedisServer.prototype, 'accept');
  onTestFinished(() => accept.mockRestore());
  const { server, client } = await connected();
  const [waiter, holder] = [await another(server.port), await another(server.port)];
  await holder.call('LOCK', 'ACQUIRE', 'l', 'me', 'SESSION');
  waiter.send('BLPOP', 'jobs', '0');
  await blocked(client, 1);
  async function secondsWith(setting: string): Promise<number[]> {
    await client.call('CONFIG', 'SET', 'tcp-keepalive', setting);
    return accept.mock.results.map(({ value }) => keepAliveMs(value) / 1000);
  }
  expect(await secondsWith('29')).toEqual([29, 29, 29]);
  expect(await secondsWith('31')).toEqual([31, 30, 30]);
});

it('a wait outlasts an outage of under three election timeouts, and no longer one', async () => {
  const { server, client } = await connected({}, undefined, FEATURE_LEVEL, FEATURE_LEVEL, {
    electionTimeoutMs: 1000,
  });
  const waiter = await another(server.port);
  async function popAfterOutage(ms: number): Promise<string> {
    const popped = waiter.call('BLPOP', 'jobs', '0');
    await blocked(client, 1);
    server.clock.advance(100);
    server.replica.setContact(false);
    server.clock.advance(ms);
    server.replica.setContact(true);
    await client.call('RPUSH', 'jobs', 'job');
    return popped;
  }
  expect(await popAfterOutage(2900)).toContain('job');
  expect(await popAfterOutage(3100)).toMatch(/^-/);
});

it.each(['PXAT', 'EXAT', 'PEXPIREAT', 'EXPIREAT'])(
  'an outage moves the expiry of %s later by its length',
  async (word) => {
    const first = await openServer();
    const { clock } = first;
    const at = String((clock.wallMs() + 10_000) / (word.startsWith('P') ? 1 : 1000));
    const writer = await another(first.port);
    const isCommand = word.includes('EXPIRE');
    await writer.call('SET', 'k', 'v', ...(isCommand ? [] : [word, at]));
    if (isCommand) await writer.call(word, 'k', at);
    await first.close();
    clock.advance(60_000);
    const state = first.replica.state as StateMachine;
    const { server, client } = await connected({ sharedClock: clock }, state);
    const existsAfter = (ms: number): Promise<string> => {
      clock.advance(ms);
      server.replica.tick();
      return client.call('EXISTS', 'k');
    };
    expect(await existsAfter(9999)).toBe(':1\r\n');
    expect(await existsAfter(2)).toBe(':0\r\n');
  },
);

it.each([
  [250, ':1\r\n'],
  [251, ':0\r\n'],
])('after %i ms of delay, EXISTS of the lock of a closed client is %j', async (ms, exists) => {
  const { server, client } = await connected();
  const { replica, clock, handle } = server;
  const gone = await another(server.port);
  await gone.call('PING');
  replica.setContact(false);
  gone.send('LOCK', 'ACQUIRE', 'l', 'me', 'PX', '9000');
  await until(() => replica.status().pendingCommands === 1);
  gone.socket.resetAndDestroy();
  await until(() => handle.counts().connections === 1);
  clock.advance(ms);
  replica.setContact(true);
  await client.call('SET', 'other', 'v');
  expect(await client.call('EXISTS', 'l')).toBe(exists);
});

it.each([
  [4999, true],
  [5000, false],
])('after a reset and %i ms without progress, the pipeline goes on: %s', async (ms, goesOn) => {
  const { server, client } = await connected({ isFair: false });
  const { replica, clock, handle } = server;
  const errors = vi.spyOn(Socket.prototype, 'destroy');
  onTestFinished(() => errors.mockRestore());
  const gone = await another(server.port);
  await gone.call('PING');
  replica.setContact(false);
  // A connection has at most 1,000 requests in flight.
  gone.write('INCR n\r\n'.repeat(1001));
  await until(() => replica.status().pendingCommands === 1000);
  gone.socket.resetAndDestroy();
  await until(() => errors.mock.calls.some(([error]) => error !== undefined));
  await client.call('PING');
  clock.advance(ms);
  replica.setContact(true);
  await until(() => handle.counts().connections === 1);
  await client.call('SET', 'other', 'v');
  expect((await client.call('GET', 'n')).includes('1001')).toBe(goesOn);
});

it.each([
  [999, true],
  [1000, false],
])('redirects by members that fell silent %i ms before the cut: %s', (earlierMs, moved) => {
  // The loss of the quorum shows one election timeout after the cut.
  const [electionMs, lossMs] = [1000, 7000];
  const peers = [2, 3].map((id) => ({ id, silentMs: earlierMs + electionMs + lossMs }));
  const server = {
    clock: { monotonicMs: () => 0 },
    quorum: { hasFailedRequest: true, loss: { ms: lossMs } },
    slotMap: { shard: () => ({ master: { member: 2, host: 'n2', port: 6379 } }) },
    replica: {
      state: { featureLevel: FEATURE_LEVEL, option: () => electionMs },
      status: () => ({ peers, configuration: { voters: [1, 2, 3] } }),
    },
  };
  const argv = ['GET', 'k'];
  const spec = resolveCommand(argv, FEATURE_LEVEL);
  const reply = redirect({ mode: 'cluster', server }, spec, { argv: () => argv });
  expect(JSON.stringify(reply ?? '').includes('MOVED')).toBe(moved);
});
