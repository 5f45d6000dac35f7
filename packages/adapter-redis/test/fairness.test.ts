import { afterEach, beforeEach, expect, it } from 'vitest';
import { redisAdapter } from '../src/index.ts';
import { ManualClock } from './node-ports.ts';
import { type OpenServer, openServer } from './open-server.ts';
import { encode, RawClient } from './raw-client.ts';

/** Work takes real time, but no timer fires. */
class WorkClock extends ManualClock {
  /** Added with each reading, for work that a fast machine finishes within one slice. */
  readingMs = 0;
  #aheadMs = 0;

  override monotonicMs(): number {
    this.#aheadMs += this.readingMs;
    return performance.now() + this.#aheadMs;
  }
}

let server: OpenServer;
beforeEach(async () => {
  server = await openServer({ sharedClock: new WorkClock() });
});
afterEach(() => server.close());

/** Resolves once the server has accepted the connection. */
async function connect(): Promise<RawClient> {
  const client = await RawClient.open(server.port);
  await client.call('PING');
  return client;
}

const times = <T>(count: number, make: (i: number) => T): T[] =>
  Array.from({ length: count }, (_, i) => make(i));

function pipeline(client: RawClient, commands: string[][]): Promise<string>[] {
  client.write(Buffer.concat(commands.map(encode)));
  return commands.map(() => client.next());
}

const SPIN = 'for i = 1, 1500 do redis.call("EXISTS", "n") end';
const COSTLY = ['EVAL', `${SPIN} return redis.call("INCR", "n")`, '0'];
const numberIn = (reply: string): number => Number(reply.slice(1));

it.each([
  ['scripts', 1, [COSTLY]],
  ['scripts on many connections', 20, [COSTLY]],
  ['transactions', 1, [['MULTI'], COSTLY, ['EXEC']]],
])('a write passes another client’s pipelined %s, which all succeed', async (_, count, unit) => {
  const quiet = await connect();
  await quiet.call('INCRBY', 'n', '0');
  const careless = await Promise.all(times(count, connect));
  const replies = careless.map((one) => pipeline(one, times(120 / count, () => unit).flat()));
  await Promise.race(replies.map((own) => own[unit.length - 1]));
  expect(numberIn(await quiet.call('INCRBY', 'n', '0'))).toBeLessThan(80);
  expect((await Promise.all(replies.flat())).filter((reply) => reply[0] === '-')).toEqual([]);
  expect(await quiet.call('INCRBY', 'n', '0')).toBe(':120\r\n');
});

it('two greedy clients alternate, and each keeps its order', async () => {
  const clients = [await connect(), await connect()];
  const sent = clients.map((one) => Promise.all(pipeline(one, Array(60).fill(COSTLY))));
  for (const replies of await Promise.all(sent)) {
    const positions = replies.map(numberIn);
    expect(positions).toEqual([...positions].sort((a, b) => a - b));
    expect(positions[0]).toBeLessThan(50);
    expect(positions.at(-1)).toBeGreaterThan(70);
  }
});

it('a write passes the costly reads of many connections', async () => {
  const quiet = await connect();
  const read = ['EVAL_RO', `${SPIN} return redis.call("EXISTS", "n")`, '0'];
  await quiet.call(...read);
  await quiet.call('INCR', 'other');
  const careless = await Promise.all(times(100, connect));
  const replies = careless.flatMap((one) => pipeline(one, [read]));
  await Promise.race(replies);
  await quiet.call('INCR', 'n');
  const later = (await Promise.all(replies)).filter((reply) => reply === ':1\r\n');
  expect(later.length).toBeGreaterThan(20);
});

it('a subscriber pays for its many patterns, and gets its messages before later replies', async () => {
  const [publisher, subscriber] = [await connect(), await connect()];
  await subscriber.call('HELLO', '3');
  const patterns = [...times(2000, (i) => `*no${i}`), 'ch*'];
  subscriber.send('PSUBSCRIBE', ...patterns);
  await Promise.all(patterns.map(() => subscriber.next()));
  const client = [...server.replica.clients.all()][1]!;
  expect(client.watches).toBe(patterns.length);
  const channel = 'ch'.padEnd(100, 'x');
  const pushes = times(100, () => subscriber.next());
  let received = 0;
  for (const push of pushes) void push.then(() => received++);
  const published = times(100, (i) => ['PUBLISH', channel, `m${i}`]);
  (server.clock as WorkClock).readingMs = 1;
  await Promise.all(pipeline(publisher, [['MULTI'], ...published, ['EXEC']]));
  for (let i = 0; i < 3; i++) await publisher.call('PING');
  expect(received).toBeLessThan(100);
  const left = subscriber.call('PUNSUBSCRIBE', 'ch*');
  const texts = (await Promise.all(pushes)).map((push) => push.split('\r\n').at(-2));
  expect(texts).toEqual(published.map((words) => words[2]));
  expect(await left).toContain('punsubscribe');
  subscriber.close();
  await expect.poll(() => client.hasEnded, { timeout: 30_000 }).toBe(true);
  expect(await publisher.call('PUBSUB', 'NUMPAT')).toBe(':0\r\n');
});

it('describes a connection and its lock, and closes it on request', async () => {
  const timed = await openServer();
  const holder = await RawClient.open(timed.port);
  await holder.call('CLIENT', 'SETNAME', 'worker');
  await holder.call('CLIENT', 'SETINFO', 'LIB-NAME', 'lib');
  await holder.call('CLIENT', 'SETINFO', 'LIB-VER', '1.2');
  await holder.call('LOCK', 'ACQUIRE', 'job', 'me', 'SESSION', 'META', 'host-7');
  const [client] = timed.replica.clients.all();
  const { state } = timed.replica;
  const [party] = redisAdapter.inspectLocks!(state, {} as never).holders('job', state.time);
  expect(party).toMatchObject({ identifier: 'host-7', leaseTtlMs: 10_000 });
  expect(client!.connection).toMatchObject({ protocol: 'redis', host: '127.0.0.1' });
  const leases = [party!.leaseHandle];
  const description = { user: 'default', name: 'worker', library: 'lib 1.2', leases };
  expect(client!.connection.describe()).toEqual(description);
  expect([client!.requests, client!.bytesIn, client!.bytesOut]).toEqual([4, 223, 19]);
  client!.connection.close();
  await holder.whenClosed();
  expect(timed.replica.clients.count).toBe(0);
  await timed.close();
});

it('reports the locks for which clients poll or subscribe', async () => {
  const [client, waiter] = [await connect(), await connect()];
  await client.call('MSET', 'a', '', 'b', '', 'c', '', 'd', '');
  await client.call('SET', 'a', 'me', 'PX', '1000', 'NX');
  await client.call('SETNX', 'b', 'me');
  await client.call('SET', 'absent', 'me', 'XX');
  await waiter.call('SUBSCRIBE', 'redisson_lock__channel:{c}');
  expect([...server.handle.awaitedLocks!()]).toEqual(['a', 'b', 'c']);
  server.clock.advance(10_000);
  expect([...server.handle.awaitedLocks!()]).toEqual(['c']);
});
