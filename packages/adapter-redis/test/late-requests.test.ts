import { afterEach, expect, it } from 'vitest';
import { type OpenServer, openServer } from './open-server.ts';
import { RawClient } from './raw-client.ts';

let server: OpenServer;
const clients: RawClient[] = [];

async function connect(): Promise<RawClient> {
  clients.push(await RawClient.open(server.port));
  return clients.at(-1)!;
}

afterEach(() => {
  for (const client of clients.splice(0)) client.close();
  return server.close();
});

const say = (client: RawClient, line: string) => client.call(...line.split(' '));
const blocked = (client: RawClient, count: number) =>
  expect.poll(() => say(client, 'INFO clients')).toContain(`blocked_clients:${count}\r`);

function pass(ms: number): void {
  server.clock.advance(ms);
  server.replica.tick();
}

it.each(['PX 20', 'PX 20 SESSION'])(
  'an EXTEND holds although only a late request had kept the %s lock alive',
  async (lifetime) => {
    server = await openServer();
    const [live, late] = [await connect(), await connect()];
    const token = (await say(live, `LOCK ACQUIRE l A ${lifetime}`)).slice(1, -2);
    await say(late, 'LOCK ACQUIRE l A PX 500 SESSION');
    await say(late, 'LOCK ACQUIRE witness A SESSION');
    pass(100);
    await say(late, 'LOCK ACQUIRE l A PX 500 SESSION');
    expect(await say(live, `LOCK EXTEND l A PX 3000 TOKEN ${token}`)).toBe(':1\r\n');
    late.close();
    await expect.poll(() => say(live, 'EXISTS witness')).toBe(':0\r\n');
    expect(await say(live, 'PTTL l')).toBe(':3000\r\n');
  },
);

it('a lock ends with the last lifetime that has not run out', async () => {
  server = await openServer();
  const [live, late] = [await connect(), await connect()];
  await say(live, 'LOCK ACQUIRE l A PX 20 SESSION');
  await say(late, 'LOCK ACQUIRE l A SESSION');
  pass(100);
  late.close();
  await expect.poll(() => say(live, 'EXISTS l')).toBe(':0\r\n');
});

it('a place in a queue takes a bounded number of requests', async () => {
  server = await openServer();
  const holder = await connect();
  await say(holder, 'LOCK ACQUIRE l A PX 9000');
  const waiters = await Promise.all(Array.from({ length: 16 }, connect));
  const tokens = waiters.map((waiter) => say(waiter, 'LOCK ACQUIRE l B PX 9000 BLOCK 0'));
  await blocked(holder, 16);
  expect(await say(holder, 'LOCK INFO l')).toContain('queue-length\r\n:1\r\n');
  expect(await say(holder, 'LOCK ACQUIRE l B PX 9000 BLOCK 0')).toMatch(/^-QUEUEFULL 16 conn/);
  expect(await say(holder, 'LOCK CANCEL l B')).toBe(':1\r\n');
  expect(new Set(await Promise.all(tokens))).toEqual(new Set(['$-1\r\n']));
});

it('waiters for room in a full shared lock are served as its shares lapse', async () => {
  server = await openServer();
  const [holder, first, second] = [await connect(), await connect(), await connect()];
  // Three such names fill the lock.
  const share = (name: string, ms: number) =>
    `LOCK ACQUIRE l ${name.repeat(10_000)} PX ${ms} SHARED`;
  const token = await say(holder, share('a', 60_000));
  await say(holder, share('b', 1000));
  await say(holder, share('c', 2000));
  const served = [say(first, `${share('d', 60_000)} BLOCK 0`)];
  await blocked(holder, 1);
  served.push(say(second, `${share('e', 60_000)} BLOCK 0`));
  await blocked(holder, 2);
  await say(holder, `LOCK EXTEND l ${'b'.repeat(10_000)} PX 1500`);
  pass(1499);
  expect(await say(holder, 'LOCK QUEUE l')).toMatch(/^\*2/);
  pass(1);
  expect(await say(holder, 'LOCK QUEUE l')).toMatch(/^\*1/);
  pass(500);
  expect(await Promise.all(served)).toEqual([token, token]);
});
