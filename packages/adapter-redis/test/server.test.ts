// @module-tag change

import { LeaseKind } from '@lockstep/model';
import { afterEach, describe, expect, it } from 'vitest';
import { listRedisLocks } from '../src/index.ts';
import { OVER_BUDGET } from '../src/wire/errors.ts';
import { type OpenServer, openServer } from './open-server.ts';
import { encode, RawClient } from './raw-client.ts';

describe('the server', () => {
  let server: OpenServer | undefined;
  const clients: RawClient[] = [];

  const open = async (options: Parameters<typeof openServer>[0] = {}) => {
    server = await openServer(options);
    return server;
  };
  const connect = async () => {
    const client = await RawClient.open(server!.port);
    clients.push(client);
    return client;
  };

  afterEach(async () => {
    for (const client of clients.splice(0)) client.close();
    await server?.close();
    server = undefined;
  });

  it('lets every GET of a pipeline see the SET before it', async () => {
    await open();
    const client = await connect();
    const bytes: Buffer[] = [];
    for (let i = 0; i < 1000; i++) bytes.push(encode(['SET', 'p', `${i}`]), encode(['GET', 'p']));
    client.write(Buffer.concat(bytes));
    for (let i = 0; i < 1000; i++) {
      expect(await client.next()).toBe('+OK\r\n');
      expect(await client.next()).toBe(`$${`${i}`.length}\r\n${i}\r\n`);
    }
  });

  it('holds a write until the reads before it are answered', async () => {
    await open();
    const client = await connect();
    await client.call('SET', 'k', 'old');
    client.write(Buffer.concat([encode(['GET', 'k']), encode(['SET', 'k', 'new'])]));
    client.send('GET', 'k');
    expect([await client.next(), await client.next(), await client.next()]).toEqual([
      '$3\r\nold\r\n',
      '+OK\r\n',
      '$3\r\nnew\r\n',
    ]);
  });

  it('starts nothing behind a blocked command before it is answered', async () => {
    const { clock, replica } = await open();
    const [holder, waiter] = [await connect(), await connect()];
    await holder.call('SET', 'l', 'me');
    waiter.send('LOCK', 'ACQUIRE', 'l', 'you', 'PX', '1000', 'BLOCK', '100');
    waiter.send('SET', 'after', '1');
    while ((await holder.call('LOCK', 'QUEUE', 'l')) === '*0\r\n');
    expect(await holder.call('EXISTS', 'after')).toBe(':0\r\n');
    clock.advance(101);
    replica.tick();
    expect([await waiter.next(), await waiter.next()]).toEqual(['$-1\r\n', '+OK\r\n']);
  });

  it('reports an unknown outcome, because libraries resend after a hang-up', async () => {
    const { replica } = await open();
    const client = await connect();
    await client.call('SET', 'k', 'v');
    replica.setContact(false);
    client.send('INCR', 'n');
    while (replica.status().pendingCommands === 0) await turn();
    replica.failPending('UNKNOWN_OUTCOME');
    expect(await client.next()).toMatch(/^-ERR the command may or may not have been applied/);
    expect(await client.call('ECHO', 'open')).toBe('$4\r\nopen\r\n');
  });

  it('answers the writes in flight before it closes their connection', async () => {
    const { replica } = await open();
    const [client, other] = [await connect(), await connect()];
    const id = (await client.call('CLIENT', 'ID')).slice(1, -2);
    replica.setContact(false);
    client.send('INCR', 'n');
    while (replica.status().pendingCommands === 0) await turn();
    await other.call('CLIENT', 'KILL', 'ID', id);
    expect(await client.next()).toMatch(/^-ERR the command may or may not have been applied/);
    expect(await client.next()).toBe('<closed>');
  });

  it('says CLUSTERDOWN when there is no leader, and stays open', async () => {
    const { replica } = await open();
    const client = await connect();
    replica.setContact(false);
    client.send('INCR', 'n');
    while (replica.status().pendingCommands === 0) await turn();
    replica.failPending('NO_LEADER');
    expect(await client.next()).toBe('-CLUSTERDOWN No leader\r\n');
    replica.setContact(true);
    expect(await client.call('PING')).toBe('+PONG\r\n');
  });

  it('asks for the password, if there is one', async () => {
    await open({ requirepass: 'geheim' });
    const client = await connect();
    expect(await client.call('GET', 'k')).toBe('-NOAUTH Authentication required.\r\n');
    expect(await client.call('NOSUCH')).toMatch(/^-ERR unknown command/);
    expect(await client.call('HELLO', '3')).toMatch(/^-NOAUTH HELLO must be called/);
    const wrong = '-WRONGPASS invalid username-password pair or user is disabled.\r\n';
    expect(await client.call('AUTH', 'geheiM')).toBe(wrong);
    expect(await client.call('AUTH', 'geheim')).toBe('+OK\r\n');
    expect(await client.call('GET', 'k')).toBe('$-1\r\n');
    const other = await connect();
    expect(await other.call('HELLO', '3', 'AUTH', 'default', 'geheim')).toMatch(/^%7/);
    expect(await other.call('RESET')).toBe('+RESET\r\n');
    expect(await other.call('GET', 'k')).toMatch(/^-NOAUTH/);
    const flood = await connect();
    flood.write('*11\r\n');
    expect(await flood.next()).toMatch(/unauthenticated multibulk length/);
    await flood.whenClosed();
  });

  it('does not call a password wrong while it cannot look users up', async () => {
    const { replica } = await open({ requirepass: 'geheim' });
    const client = await connect();
    replica.setContact(false);
    client.send('AUTH', 'new', 'secret');
    client.send('HELLO', '3', 'AUTH', 'new', 'secret');
    const replies: string[] = [];
    const both = Promise.all(
      [client.next(), client.next()].map((reply) => reply.then((text) => replies.push(text))),
    );
    for (; replies.length < 2; await turn()) replica.failPending('NO_LEADER');
    await both;
    for (const reply of replies) expect(reply).toMatch(/^-LOADING .* try again\r\n$/);
    replica.setContact(true);
    expect(await client.call('AUTH', 'new', 'secret')).toMatch(/^-WRONGPASS/);
    expect(await client.call('AUTH', 'geheim')).toBe('+OK\r\n');
  });

  it('gives back a lock whose waiter is gone when it is served', async () => {
    const { replica } = await open();
    const [holder, waiter] = [await connect(), await connect()];
    await holder.call('SET', 'l', 'me');
    waiter.send('LOCK', 'ACQUIRE', 'l', 'you', 'PX', '100000', 'BLOCK', '0');
    while ((await holder.call('LOCK', 'QUEUE', 'l')) === '*0\r\n');
    replica.setContact(false);
    holder.send('DEL', 'l');
    while (replica.status().pendingCommands < 1) await turn();
    // Too late to leave the queue: the release that serves it is ahead in the log.
    waiter.close();
    while (replica.status().pendingCommands < 2) await turn();
    replica.setContact(true);
    expect(await holder.next()).toBe(':1\r\n');
    while ((await holder.call('EXISTS', 'l')) !== ':0\r\n');
    expect(await holder.call('LOCK', 'QUEUE', 'l')).toBe('*0\r\n');
  });

  it('opens no lease for a SESSION lock that it refuses', async () => {
    const { replica } = await open();
    const [holder, other] = [await connect(), await connect()];
    const leases = () => replica.state.leases(LeaseKind.RedisConnection).length;
    await holder.call('SET', 'l', 'me');
    expect(await other.call('LOCK', 'ACQUIRE', 'l', 'you', 'SESSION')).toBe('$-1\r\n');
    expect(leases()).toBe(0);
    await holder.call('DEL', 'l');
    expect(await other.call('LOCK', 'ACQUIRE', 'l', 'you', 'SESSION')).toMatch(/^:/);
    expect(leases()).toBe(1);
  });

  it('ends SESSION locks with their connection, and renews them until then', async () => {
    const { clock, replica } = await open();
    const [holder, other] = [await connect(), await connect()];
    await holder.call('LOCK', 'ACQUIRE', 'l', 'me', 'SESSION');
    for (let i = 0; i < 10; i++) {
      clock.advance(3_400);
      replica.tick();
      await turn();
      expect(await holder.call('PING')).toBe('+PONG\r\n');
    }
    expect(await other.call('EXISTS', 'l')).toBe(':1\r\n');
    holder.close();
    while ((await other.call('EXISTS', 'l')) === ':1\r\n');
  });

  it('lists locks for people', async () => {
    const { replica } = await open();
    const client = await connect();
    await client.call('SET', 'data', 'x');
    await client.call('SET', 'b', 'owner', 'NX', 'PX', '5000');
    await client.call('LOCK', 'ACQUIRE', 'a', 'me', 'PX', '7000');
    await client.call('LOCK', 'ACQUIRE', 'c', 'me', 'PX', '7000');
    await client.call('LOCK', 'FORCE', 'c', 'DELAY', '9000');
    const times = { clusterMs: replica.state.time };
    expect(listRedisLocks(replica.state, times)).toEqual([
      { door: 'redis', name: 'a', holder: 'me', token: 4, leaseMsLeft: 7000, waiters: 0 },
      { door: 'redis', name: 'b', holder: 'owner', token: 3, leaseMsLeft: 5000, waiters: 0 },
      {
        ...{ door: 'redis', name: 'c', holder: '', token: 6, leaseMsLeft: 9000, waiters: 0 },
        closed: true,
      },
    ]);
  });

  it('closes subscribers and blocked clients after a snapshot install', async () => {
    const { replica } = await open();
    const [subscriber, blocked, plain] = [await connect(), await connect(), await connect()];
    const watcher = await connect();
    await subscriber.call('SUBSCRIBE', 'ch');
    await watcher.call('LOCK', 'WATCH', 'l');
    await plain.call('SET', 'l', 'me');
    await plain.call('WATCH', 'l');
    blocked.send('LOCK', 'ACQUIRE', 'l', 'you', 'PX', '1', 'BLOCK', '0');
    while ((await plain.call('LOCK', 'QUEUE', 'l')) === '*0\r\n');
    replica.skip(1, 2);
    await Promise.all([subscriber, watcher, blocked].map((client) => client.whenClosed()));
    await plain.call('MULTI');
    await plain.call('GET', 'l');
    expect(await plain.call('EXEC')).toBe('*-1\r\n');
  });

  it('answers a read-only script that never ends, alone and behind a write', async () => {
    await open();
    const client = await connect();
    const over = `-${OVER_BUDGET}\r\n`;
    expect(await client.call('EVAL_RO', 'while true do end', '0')).toBe(over);
    client.write(
      Buffer.concat([encode(['SET', 'k', 'v']), encode(['EVAL_RO', 'while true do end', '0'])]),
    );
    expect([await client.next(), await client.next()]).toEqual(['+OK\r\n', over]);
    expect(await client.call('GET', 'k')).toBe('$1\r\nv\r\n');
  });

  it('lets no read-only script raise a fence', async () => {
    const { replica } = await open();
    const client = await connect();
    const script = "return redis.call('GUARD', 'HIGH', 'r', '5', 'GET', 'k')";
    const refused = /Write commands are not allowed from read-only scripts/;
    expect(await client.call('EVAL_RO', script, '0')).toMatch(refused);
    client.write(Buffer.concat([encode(['SET', 'k', 'v']), encode(['EVAL_RO', script, '0'])]));
    expect(await client.next()).toBe('+OK\r\n');
    expect(await client.next()).toMatch(refused);
    expect(await client.call('EVAL', `#!lua flags=no-writes\n${script}`, '0')).toMatch(refused);
    expect(replica.state.fence('r')).toBe(0);
  });

  it('never queues a script for a lock', async () => {
    const { replica } = await open();
    const client = await connect();
    await client.call('SET', 'l', 'me');
    const script = "return redis.call('LOCK','ACQUIRE','l','you','PX','1000','BLOCK','0')";
    expect(await client.call('EVAL', script, '0')).toBe('$-1\r\n');
    expect(await client.call('LOCK', 'QUEUE', 'l')).toBe('*0\r\n');
    expect(replica.status().health).toBe('ok');
  });

  it('lets all scripts of an EXEC share one budget at level 8', async () => {
    server = await openServer({}, undefined, 8);
    const client = await connect();
    await client.call('MULTI');
    const script = "redis.call('set', KEYS[1], 'v') for i = 1, 300000 do end";
    for (let i = 0; i < 20; i++) await client.call('EVAL', script, '1', `k${i}`);
    expect(await client.call('EXEC')).toBe(`-${OVER_BUDGET}\r\n`);
    expect(await client.call('GET', 'k0')).toBe('$-1\r\n');
    expect(await client.call('EVAL', script, '1', 'alone')).toBe('$-1\r\n');
  });

  it('refuses a reply of many copies of a large value, in MULTI and alone', async () => {
    await open();
    const client = await connect();
    const over = `-${OVER_BUDGET}\r\n`;
    await client.call('SET', 'large', 'x'.repeat(1_000_000));
    expect(await client.call('MGET', ...Array<string>(1000).fill('large'))).toBe(over);
    await client.call('MULTI');
    await client.call('SET', 'k', 'v');
    for (let i = 0; i < 300; i++) await client.call('GET', 'large');
    expect(await client.call('EXEC')).toBe(over);
    expect(await client.call('GET', 'k')).toBe('$-1\r\n');
    client.write(Buffer.concat([encode(['SET', 'k', 'v']), encode(['STRLEN', 'large'])]));
    expect([await client.next(), await client.next()]).toEqual(['+OK\r\n', ':1000000\r\n']);
  });

  it('counts the bytes that changes of a large value go through', async () => {
    await open();
    const client = await connect();
    const over = `-${OVER_BUDGET}\r\n`;
    await client.call('SET', 'large', 'x'.repeat(1_000_000));
    for (const change of ["'APPEND', KEYS[1], 'y'", "'SETRANGE', KEYS[1], '0', 'y'"]) {
      const script = `for i = 1, 1000 do redis.call(${change}) end`;
      expect(await client.call('EVAL', script, '1', 'large')).toBe(over);
    }
    const copies = "for i = 1, 1000 do redis.call('COPY', KEYS[1], 'c' .. i) end";
    expect(await client.call('EVAL', copies, '1', 'large')).toBe(over);
    expect(await client.call('STRLEN', 'large')).toBe(':1000000\r\n');
  });

  it('spends the budget on patterns that take long to match', async () => {
    await open();
    const client = await connect();
    await client.call('SET', 'a'.repeat(100_000), 'v');
    const slow = `*${'a'.repeat(50_000)}b`;
    const over = `-${OVER_BUDGET}\r\n`;
    expect(await client.call('KEYS', slow)).toBe(over);
    expect(await client.call('SCAN', '0', 'MATCH', slow)).toBe(over);
    expect(await client.call('KEYS', 'b*')).toBe('*0\r\n');
  });

  it('refuses to listen to names of kilobytes', async () => {
    await open();
    const client = await connect();
    const long = 'x'.repeat(5000);
    const refused = '-ERR name is longer than 4096 bytes\r\n';
    expect(await client.call('SUBSCRIBE', 'short', long)).toBe(refused);
    expect(await client.call('PSUBSCRIBE', long)).toBe(refused);
    expect(await client.call('PUBLISH', 'short', 'm')).toBe(':0\r\n');
  });

  it('takes no revision for scripts kept and forgotten, nor for messages', async () => {
    const { replica } = await open();
    const client = await connect();
    await client.call('SET', 'k', 'v');
    const { revision } = replica.state;
    expect(await client.call('EVAL', "return redis.call('get', 'k')", '0')).toBe('$1\r\nv\r\n');
    const sha = (await client.call('SCRIPT', 'LOAD', 'return 1')).split('\r\n')[1]!;
    await client.call('PUBLISH', 'c', 'm');
    await client.call('MULTI');
    await client.call('SCRIPT', 'FLUSH');
    await client.call('SCRIPT', 'LOAD', 'return 1');
    expect(await client.call('EXEC')).toMatch(/^\*2\r\n\+OK/);
    expect(await client.call('EVALSHA', sha, '0')).toBe(':1\r\n');
    expect(replica.state.revision).toBe(revision);
    expect(await client.call('EVAL', "return redis.call('set', 'k', 'w', 'FENCE')", '0')).toBe(
      `:${revision + 1}\r\n`,
    );
  });

  it.each([
    ["redis.pcall('nope')", 10_000],
    ["redis.pcall('getrange', 'k', 'x', 'y')", 2000],
    ["math.abs(('1'):rep(100000))", 15],
    ['tostring(i + .1)', 5000],
    ["cjson.encode(('/'):rep(10000))", 20],
    ["redis.call('hgetall', 'k')", 9000],
    ["redis.sha1hex('a')", 10_000],
    ["redis.log(0, ('x'):rep(100000))", 20],
    ["loadstring('(')", 1000],
  ])('lets a script do %s %i times, but not twice as often', async (work, times) => {
    await open();
    const client = await connect();
    const loop = `for i = 1, ARGV[1] do ${work} end return 1`;
    expect(await client.call('EVAL', loop, '0', `${times}`)).toBe(':1\r\n');
    expect(await client.call('EVAL', loop, '0', `${2 * times}`)).toMatch(/exceeds its budget/);
  });

  it.each([
    'local t = {} t[1] = t t[2] = t return t',
    'local t = {} t.map = { t, t } return t',
    "local s, t = ('x'):rep(1e7), {} for i = 1, 1e4 do t[i] = s end return t",
    "local s, t = { ok = ('x'):rep(1e7) }, {} for i = 1, 1e4 do t[i] = s end return t",
    "local s = ('1'):rep(1e7) while true do local _ = -s end",
  ])('undoes %s', async (script) => {
    await open();
    const client = await connect();
    const reply = await client.call('EVAL', `redis.call('set', 'k', 1) ${script}`, '0');
    expect(reply).toMatch(/exceeds its budget/);
    expect(await client.call('EXISTS', 'k')).toBe(':0\r\n');
  });

  it('undoes a script that never ends, and goes on', async () => {
    await open();
    const client = await connect();
    const reply = await client.call('EVAL', "redis.call('set','k','v') while true do end", '0');
    expect(reply).toBe(`-${OVER_BUDGET}\r\n`);
    expect(await client.call('GET', 'k')).toBe('$-1\r\n');
  });

  it('survives anything at its port', async () => {
    await open();
    const inputs = ['\0\0\0\0', '*1\r\n$9999999999\r\n', '*-1\r\n*0\r\n', '\xff'.repeat(70_000)];
    for (const input of inputs) {
      const client = await connect();
      client.write(input);
      client.close();
    }
    const reader = await connect();
    expect(await reader.call('PING')).toBe('+PONG\r\n');
  });

  it.each([
    [8, 2_500_000, /^-ERR command of 5\d+ bytes/],
    [9, 10_500_000, /^-ERR command of 21\d+ bytes exceeds the limit of 20971520 bytes: send less/],
  ])('at level %i, refuses two values of %i bytes, and goes on', async (level, bytes, refusal) => {
    server = await openServer({}, undefined, level);
    const client = await connect();
    const half = 'x'.repeat(bytes);
    expect(await client.call('MSET', 'a', half, 'b', half)).toMatch(refusal);
    await client.call('MULTI');
    expect(await client.call('SET', 'a', half)).toBe('+QUEUED\r\n');
    expect(await client.call('SET', 'b', half)).toMatch(refusal);
    expect(await client.call('EXEC')).toMatch(/^-EXECABORT/);
    expect(await client.call('EXISTS', 'a', 'b')).toBe(':0\r\n');
  });

  it('tells nothing thousands of times in one reply', async () => {
    await open();
    const client = await connect();
    const names = Array<string>(1001).fill('GET');
    expect(await client.call('COMMAND', 'INFO', ...names)).toBe('-ERR more than 1000 names\r\n');
    expect(await client.call('COMMAND', 'DOCS', ...names)).toBe('-ERR more than 1000 names\r\n');
    expect(await client.call('CONFIG', 'GET', ...names)).toBe('-ERR more than 1000 patterns\r\n');
    const id = (await client.call('CLIENT', 'ID')).slice(1, -2);
    expect((await client.call('CLIENT', 'LIST', 'ID', id, id)).match(/ addr=/g)).toHaveLength(1);
  });

  it('stops reading from a client that does not read', async () => {
    const { replica } = await open();
    const client = await connect();
    await client.call('SET', 'big', 'x'.repeat(1_000_000));
    const slow = await connect();
    slow.pause();
    for (let i = 0; i < 40; i++) slow.send('GET', 'big');
    for (let i = 0; i < 50; i++) await turn();
    expect(await client.call('PING')).toBe('+PONG\r\n');
    expect(replica.status().pendingCommands).toBe(0);
    slow.resume();
    for (let i = 0; i < 40; i++) expect((await slow.next()).length).toBe(1_000_012);
  });

  it('closes a subscriber that is far behind and reads nothing for a minute', async () => {
    const { clock } = await open();
    const [slow, publisher] = [await connect(), await connect()];
    await slow.call('SUBSCRIBE', 'ch');
    slow.pause();
    const message = 'x'.repeat(500_000);
    for (let i = 0; i < 60; i++) await publisher.call('PUBLISH', 'ch', message);
    const subscribers = async () => (await publisher.call('PUBSUB', 'NUMSUB', 'ch')).at(-3);
    expect(await subscribers()).toBe('1');
    // The kernel may still take a piece at first.
    for (let second = 0; second < 130; second += 5) {
      clock.advance(5000);
      await turn();
    }
    expect(await subscribers()).toBe('0');
  });
});

/** Lets the server and the replica have their turn. */
function turn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}
