import { once } from 'node:events';
import { request } from 'node:http';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import WebSocket from 'ws';
import { KV, LOCK } from '../../packages/adapter-etcd/src/wire/api.ts';
import { Cluster } from '../support/cluster.ts';
import { Etcd } from '../support/etcd.ts';
import { LockStreamClient } from '../support/lock-stream.ts';
import { Redis } from '../support/redis.ts';
import { until } from '../support/until.ts';
import { BodyReader, body, Op, ZooKeeper } from '../support/zookeeper.ts';

const HOUR = 3_600_000;
const EPHEMERAL = 1;
const EPHEMERAL_SEQUENTIAL = 3;
const REDISSON = '0b5f4a6e-1c2d-4e3f-8a9b-0c1d2e3f4a5b';

describe('locks at the admin port', () => {
  let cluster: Cluster;
  let etcd: Etcd;
  let redis: Redis;
  let admin: number;
  let otherAdmin: number;
  const clients: { close(): unknown }[] = [];
  const kept = <T extends { close(): unknown }>(client: T): T => {
    clients.push(client);
    return client;
  };
  const newRedis = async () => kept(await Redis.open(cluster.members[1]!.ports.redis));
  const newSession = async () =>
    kept(await ZooKeeper.open(cluster.members[1]!.ports.zookeeper, 40_000));
  const stream = async (port: number, query = '', former?) =>
    kept(await LockStreamClient.open(port, query, former));

  beforeAll(async () => {
    cluster = await Cluster.start(2);
    [admin, otherAdmin] = cluster.members.map(({ ports }) => ports.admin);
    etcd = kept(new Etcd(cluster.members[1]!.ports.etcd));
    redis = await newRedis();
    const isUpgraded = async () => (await unlock({ name: 'none', force: true })).status === 404;
    await until(isUpgraded, 60_000);
  });
  afterAll(async () => {
    for (const client of clients) client.close();
    await cluster?.stop();
  });

  const get = async (path, query = {}, port = admin) => {
    const url = `http://127.0.0.1:${port}/api/${path}?${new URLSearchParams(query)}`;
    const response = await fetch(url);
    return { status: response.status, ...(await response.json()) };
  };
  const unlock = async (fields) => {
    const headers = { 'content-type': 'application/json' };
    const init = { method: 'POST', headers, body: JSON.stringify(fields) };
    const response = await fetch(`http://127.0.0.1:${admin}/api/unlock`, init);
    return { status: response.status, ...(await response.json()) };
  };
  const names = async (prefix, more = {}) =>
    (await get('locks', { prefix, ...more })).locks.map(({ name }) => name);
  const story = async (protocol, name) =>
    (await get('lock', { protocol, name })).history
      .map(({ kind, cause }) => cause ?? kind)
      .reverse();
  const metric = async (name, protocol) => {
    await get('locks', { prefix: 'none' });
    const text = await (await fetch(`http://127.0.0.1:${admin}/metrics`)).text();
    return Number(new RegExp(`^${name}\\{protocol="${protocol}"\\} (.*)$`, 'm').exec(text)![1]);
  };
  const create = async (session, path, flags = 0) =>
    new BodyReader((await session.call(Op.create, body.create(path, '', flags))).body).text();

  /** Each asks for a lock. `granted` resolves, as the client learns it, to its own release. */
  const contend = {
    async etcd(name) {
      const lease = await etcd.grant(3600);
      const granted = etcd.call(LOCK.lock, { name: Buffer.from(name), lease }, HOUR);
      return {
        granted: granted.then(
          ({ key }) =>
            () =>
              etcd.call(LOCK.unlock, { key }),
        ),
      };
    },
    async zookeeper(name) {
      const session = await newSession();
      await session.call(Op.create, body.create(name, ''));
      const [before] = await session.children(name);
      const node = await create(session, `${name}/lock-`, EPHEMERAL_SEQUENTIAL);
      if (before !== undefined) await session.call(Op.exists, body.read(`${name}/${before}`, true));
      const woken = until(
        () => before === undefined || session.frames.some(({ xid }) => xid === -1),
        30_000,
      );
      return { granted: woken.then(() => () => session.call(Op.delete, body.delete(node))) };
    },
    async redis(name) {
      const client = await newRedis();
      const owner = `owner-${clients.length}`;
      const granted = client.call('LOCK', 'ACQUIRE', name, owner, 'PX', HOUR, 'BLOCK', 0);
      return { granted: granted.then(() => () => client.call('LOCK', 'RELEASE', name, owner)) };
    },
  };

  it.each(['etcd', 'zookeeper', 'redis'])('shows and frees a lock of %s', async (protocol) => {
    const name = `/jöb-${protocol}`;
    const live = await stream(admin, `prefix=${encodeURIComponent(name)}`);
    await (await contend[protocol](name)).granted;
    const waiter = await contend[protocol](name);
    await live.until(() => live.table.get(`${protocol} ${name}`)?.waiters === 1);
    const [lock] = (await get('locks', { prefix: name })).locks;
    const { token, holder } = lock;
    expect(lock).toMatchObject({ protocol, name, waiters: 1, leaseMsLeft: expect.any(Number) });
    const old = (await cluster.members[0]!.locks()).locks;
    expect(old).toContainEqual(expect.objectContaining({ door: protocol, holder, token }));
    expect(await get('lock', { protocol, name })).toMatchObject({
      holders: [{ owner: holder, token, ageMs: expect.any(Number) }],
      queue: [{ ageMs: expect.any(Number) }],
    });
    expect(await metric('lockstep_locks_held', protocol)).toBe(1);
    expect(await metric('lockstep_lock_waiters', protocol)).toBe(1);

    expect(await unlock({ name, token: token + 1 })).toMatchObject({ status: 409 });
    const freed = await unlock({ name, token, reason: 'the wörker hangs' });
    expect(freed).toMatchObject({ status: 200, released: { protocol, name, token, holder } });
    const release = await waiter.granted;
    expect(await unlock({ name, token })).toMatchObject({ status: 409 });
    await release();
    expect(await unlock({ name, force: true })).toMatchObject({ status: 404 });

    const { history } = await get('lock', { protocol, name }, otherAdmin);
    expect(history.toReversed()).toMatchObject([
      { kind: 'granted', token, waitedMs: 0 },
      { kind: 'queued' },
      { kind: 'forced', token, reason: 'the wörker hangs', revision: freed.revision },
      { kind: 'granted', revision: freed.revision },
      { kind: 'released', heldMs: expect.any(Number) },
    ]);
    expect(history[1].waitedMs).toBeGreaterThan(0);
    expect(history[2].by).toContain('127.0.0.1');
    await live.until(() => live.events.length === 5);
    const own = (await get('lock', { protocol, name })).history;
    expect(live.events).toEqual(own.toReversed().map(({ identifier, client, ...event }) => event));
    // Each member adds the stalls that it has seen to the durations.
    const facts = ({ identifier, client, heldMs, waitedMs, ...event }) => event;
    expect(history.map(facts)).toEqual(own.map(facts));
    expect(live.table.size).toBe(0);
    const counted = {
      locks_held: 0,
      lock_waiters: 0,
      lock_grants_total: 2,
      lock_forced_releases_total: 1,
      lock_wait_seconds_count: 2,
      lock_hold_seconds_count: 2,
      lock_expiries_total: 0,
    };
    for (const [what, value] of Object.entries(counted)) {
      expect([what, await metric(`lockstep_${what}`, protocol)]).toEqual([what, value]);
    }
  });

  it.each(['etcd', 'zookeeper', 'redis'])('lets one of many %s unlocks win', async (protocol) => {
    const name = `/race-${protocol}`;
    await (await contend[protocol](name)).granted;
    const waiter = await contend[protocol](name);
    await until(async () => (await get('lock', { protocol, name })).waiters === 1, 30_000);
    const [{ token }] = (await get('lock', { protocol, name })).holders;
    const replies = await Promise.all(Array.from({ length: 8 }, () => unlock({ name, token })));
    expect(replies.filter(({ status }) => status === 200)).toHaveLength(1);
    await waiter.granted;
    expect((await get('lock', { protocol, name })).holders[0].token).toBeGreaterThan(token);
  });

  it('leaves out cache keys, and shows locks however they were taken', async () => {
    const redlock = `if redis.call('exists', KEYS[1]) == 0 then
      redis.call('set', KEYS[1], ARGV[1], 'PX', ARGV[2]) end`;
    await Promise.all(
      redis.pipeline([
        ['SET', 'k:cache', 'page', 'PX', HOUR],
        ['SETEX', 'k:cache-setex', 3600, 'page'],
        ['HSET', 'k:counter', 'hits', 1],
        ['PEXPIRE', 'k:counter', HOUR],
        ['SET', 'k:limiter', 0, 'NX', 'PX', HOUR],
        ['INCR', 'k:limiter'],
        ['SETNX', 'k:data', 'once'],
        ['SET', 'k:nx', 'a', 'NX', 'PX', HOUR],
        ['SET', 'k:nx', 'a', 'XX', 'PX', HOUR],
        ['PEXPIRE', 'k:nx', HOUR],
        ['SETNX', 'k:setnx', 'a'],
        ['EXPIRE', 'k:setnx', 3600],
        ['EVAL', redlock, 1, 'k:script', REDISSON, HOUR],
        ['EVAL', redlock, 1, 'k:latch', 1, HOUR],
      ]),
    );
    expect(await names('k:')).toEqual(['k:nx', 'k:script', 'k:setnx']);
    expect(await names('k:', { all: 1 })).toEqual(
      ['cache', 'cache-setex', 'counter', 'latch', 'limiter', 'nx', 'script', 'setnx'].map(
        (k) => `k:${k}`,
      ),
    );
    for (const key of ['k:cache', 'k:limiter']) expect(await story('redis', key)).toEqual([]);
    expect(await story('redis', 'k:nx')).toEqual(['granted']);
    expect(await unlock({ name: 'k:data', force: true })).toMatchObject({ status: 404 });
    expect(await metric('lockstep_locks_held', 'redis')).toBe(
      (await get('locks')).locks.filter(({ protocol }) => protocol === 'redis').length,
    );
  });

  it('gives each lock a name of its own', async () => {
    const other = await newRedis();
    await other.call('SELECT', 3);
    await other.call('SET', 'same', 'in 3', 'NX', 'PX', HOUR);
    await redis.call('SET', '3:same', 'in 0', 'NX', 'PX', HOUR);
    await redis.call('EVAL', `redis.call('set', 'bin\\255', 'a', 'NX', 'PX', ${HOUR})`, 0);
    expect(await names('bin')).toEqual(['bin\\xff']);
    expect((await unlock({ name: 'bin\\xff', force: true })).status).toBe(200);
    expect((await unlock({ name: '3:same', force: true })).released.holder).toBe('in 3');
    expect((await unlock({ name: '0:3:same', force: true })).released.holder).toBe('in 0');
    await redis.call('SET', '/both', 'a', 'NX', 'PX', HOUR);
    await (await contend.etcd('/both')).granted;
    expect((await unlock({ name: '/both', force: true })).error).toContain('etcd and redis');
    expect((await unlock({ name: '/both', force: true, protocol: 'etcd' })).status).toBe(200);
    expect(await redis.call('GET', '/both')).toBe('a');
  });

  it("wakes Redisson's waiters", async () => {
    const take = `redis.call('hincrby', KEYS[1], ARGV[1], 1) redis.call('pexpire', KEYS[1], ${HOUR})`;
    await redis.call('EVAL', take, 1, 'orders', `${REDISSON}:1`);
    await redis.call('EVAL', take, 1, 'orders', `${REDISSON}:1`);
    const waiter = await newRedis();
    await waiter.call('SUBSCRIBE', 'redisson_lock__channel:{orders}');
    const message = waiter.next();
    expect((await unlock({ name: 'orders', force: true })).released.holder).toBe(`${REDISSON}:1`);
    expect(await message).toEqual(['message', 'redisson_lock__channel:{orders}', '0']);
    await redis.call('EVAL', take, 1, 'orders', `${REDISSON}:2`);
    const give = "redis.call('hincrby', KEYS[1], ARGV[1], -1) redis.call('del', KEYS[1])";
    await redis.call('EVAL', give, 1, 'orders', `${REDISSON}:2`);
    expect(await story('redis', 'orders')).toEqual(['granted', 'unlock', 'granted', 'released']);
  });

  it("follows the readers of Redisson's read-write lock", async () => {
    const run = (script, reader) => redis.call('EVAL', script, 1, 'read', `${REDISSON}:${reader}`);
    const take = `redis.call('hset', KEYS[1], 'mode', 'read', ARGV[1], 1)
      redis.call('pexpire', KEYS[1], ${HOUR})`;
    const give = `redis.call('hdel', KEYS[1], ARGV[1])
      if redis.call('hlen', KEYS[1]) == 1 then redis.call('del', KEYS[1]) end`;
    for (const reader of [1, 2]) await run(take, reader);
    expect((await get('lock', { protocol: 'redis', name: 'read' })).holders).toHaveLength(2);
    for (const reader of [1, 2]) await run(give, reader);
    expect(await story('redis', 'read')).toEqual(['granted', 'granted', 'released', 'released']);
  });

  it('shows each holder of a shared lock', async () => {
    for (const owner of ['a', 'b,c', 'd']) {
      await redis.call('LOCK', 'ACQUIRE', 'shared', owner, 'PX', HOUR, 'SHARED');
    }
    await redis.call('LOCK', 'EXTEND', 'shared', 'a', 'PX', HOUR);
    await redis.call('LOCK', 'RELEASE', 'shared', 'b,c');
    const id = { protocol: 'redis', name: 'shared' };
    expect((await get('lock', id)).holders).toMatchObject([{ owner: 'd' }, { owner: 'a' }]);
    await unlock({ ...id, force: true });
    const { history } = await get('lock', id);
    expect(history.map(({ kind, owner }) => `${kind} ${owner}`).reverse()).toEqual([
      ...['granted a', 'granted b,c', 'granted d'],
      ...['released b,c', 'forced d', 'forced a'],
    ]);
  });

  it("frees one of ZooKeeper's readers by its token, and all by force", async () => {
    const [session, stranger] = [await newSession(), await newSession()];
    await create(session, '/rw');
    const nodes = [];
    for (const kind of ['READ', 'READ', 'READ', 'WRIT']) {
      nodes.push(await create(session, `/rw/x-__${kind}__`, EPHEMERAL_SEQUENTIAL));
    }
    const id = { protocol: 'zookeeper', name: '/rw' };
    const { holders, queue } = await get('lock', id);
    expect([holders.length, queue.length]).toEqual([3, 1]);
    expect((await unlock({ ...id, token: queue[0].token })).status).toBe(409);
    expect((await unlock({ ...id, token: holders[1].token })).released.holder).toBe(
      holders[1].owner,
    );
    // ZooKeeper reads are local, so first let the session's member catch up.
    await get('lock', id, otherAdmin);
    expect(await session.children('/rw')).toHaveLength(3);
    await unlock({ ...id, force: true });
    expect((await get('lock', id)).holders).toMatchObject([{ owner: queue[0].owner }]);
    await stranger.call(Op.delete, body.delete(nodes[3]));
    const by = `session 0x${stranger.sessionId.toString(16)}`;
    expect((await get('lock', id)).history[0]).toMatchObject({ kind: 'forced', by });
  });

  it('shows a semaphore as one lock', async () => {
    const sessions = [await newSession(), await newSession(), await newSession()];
    for (const path of ['/pool', '/pool-__lock__']) await create(sessions[0], path);
    await create(sessions[0], `/pool/${'a'.repeat(32)}`, EPHEMERAL);
    await create(sessions[1], `/pool/${'b'.repeat(32)}`, EPHEMERAL);
    const gate = await create(sessions[2], '/pool-__lock__/c__lock__', EPHEMERAL_SEQUENTIAL);
    expect((await get('locks', { prefix: '/pool' })).locks).toMatchObject([
      { name: '/pool', waiters: 1 },
    ]);
    await sessions[0].call(Op.closeSession, body.none());
    await create(sessions[2], `/pool/${'c'.repeat(32)}`, EPHEMERAL);
    await sessions[2].call(Op.delete, body.delete(gate));
    const pool = await get('lock', { protocol: 'zookeeper', name: '/pool' });
    expect([pool.holders.length, pool.waiters]).toEqual([2, 0]);
    expect(await story('zookeeper', '/pool')).toEqual([
      'granted',
      'granted',
      'queued',
      'released',
      'granted',
    ]);
  });

  it.each([[['NX']], [[]]])('shows no code in LOCK HISTORY: %j', async (condition) => {
    await redis.call('SET', `code:${condition}`, 'SECRET', 'EX', 600, ...condition);
    await redis.call('GETDEL', `code:${condition}`);
    const events = await redis.call('LOCK', 'HISTORY', `code:${condition}`);
    expect(String(events).match(/SECRET|digest/g)).toEqual(['digest', 'digest']);
  });

  it('tells expiry, disconnects and strangers from a release', async () => {
    const live = await stream(admin, 'prefix=end:');
    const leaving = await newRedis();
    await leaving.call('LOCK', 'ACQUIRE', 'end:session', 'a', 'SESSION');
    leaving.close();
    await redis.call('SET', 'end:ttl', 'a', 'NX', 'PX', 1);
    const lease = await etcd.grant(1);
    await etcd.put(`end:lease/${lease.toString(16)}`, '', undefined, lease);
    for (const key of ['end:del', 'end:set']) await redis.call('SET', key, 'a', 'NX', 'PX', HOUR);
    await redis.call('DEL', 'end:del');
    await redis.call('SET', 'end:set', 'b');
    const long = await etcd.grant(3600);
    for (const name of ['put', 'range'])
      await etcd.put(`end:${name}/${long.toString(16)}`, '', undefined, long);
    await etcd.put(`end:put/${long.toString(16)}`, '');
    await etcd.call(KV.deleteRange, { key: Buffer.from('end:r'), rangeEnd: Buffer.from('end:s') });
    await live.until(() => live.events.length === 14);
    const ends = live.events.filter(({ kind }) => kind !== 'granted');
    expect(ends.map(({ name, kind, cause }) => [name, kind, cause]).sort()).toEqual([
      ['end:del', 'forced', 'delete'],
      ['end:lease', 'expired', undefined],
      ['end:put', 'forced', 'overwrite'],
      ['end:range', 'forced', 'delete'],
      ['end:session', 'expired', 'disconnect'],
      ['end:set', 'forced', 'overwrite'],
      ['end:ttl', 'expired', undefined],
    ]);
    expect(ends.find(({ name }) => name === 'end:lease')!.heldMs).toBeGreaterThan(0);
    expect(await metric('lockstep_lock_expiries_total', 'redis')).toBe(2);
  });

  it('lists a client that polls at any member', async () => {
    const clients = await Promise.all(cluster.members.map(({ ports }) => Redis.open(ports.redis)));
    const attempt = (at: number, owner: string) =>
      clients[at].call('SET', 'polled', owner, 'NX', 'EX', 3600);
    await attempt(0, 'holder');
    async function members(): Promise<string[]> {
      await Promise.all(clients.map((_, at) => attempt(at, `poller-${at}`)));
      const { unqueued = [] } = await get('lock', { protocol: 'redis', name: 'polled' });
      return unqueued.map(({ client }) => client.member).sort();
    }
    await expect.poll(members).toEqual(cluster.members.map(({ name }) => name));
    await clients[0].call('DEL', 'polled');
    for (const client of clients) client.close();
  });

  it('does not list a client that only sends its script again after NOSCRIPT', async () => {
    const [former, poller] = [await newRedis(), await newRedis()];
    await former.call('SET', 'reloaded', 'holder', 'NX', 'EX', 3600);
    const extend = ['1', 'reloaded', 'former', '5000'];
    expect(String(await former.call('EVALSHA', '0'.repeat(40), ...extend))).toContain('NOSCRIPT');
    expect(await former.call('EVAL', 'return 0', ...extend)).toBe(0);

    const query = { protocol: 'redis', name: 'reloaded' };
    const acquire = () =>
      poller.call('EVAL', "return {err='ERR taken'}", 1, 'reloaded', 'poller', 5000);
    await acquire();
    await acquire();
    const { unqueued } = await get('lock', query, otherAdmin);
    expect(unqueued.map(({ owner }) => owner)).toEqual(['poller']);
    await former.call('DEL', 'reloaded');
  });

  it('counts fenced writes', async () => {
    await redis.call('GUARD', 'free', 1, 'SET', 'x', 'y').catch(() => {});
    await redis.call('SET', 'fenced', 'new', 'IFTOKEN', 2);
    await redis.call('SET', 'fenced', 'late', 'IFTOKEN', 1).catch(() => {});
    await etcd.guardedPut('gone/1f', 5, 'x', 'y');
    await etcd.guardedPut('absent/1f', 0, 'x', 'y');
    await (await newSession()).call(Op.multi, body.guardedSetData('/l/n-0000000001', '/', ''));
    for (const [protocol, count] of Object.entries({ redis: 2, etcd: 1, zookeeper: 1 })) {
      expect(await metric('lockstep_lock_fenced_writes_total', protocol)).toBe(count);
    }
  });

  it.each([
    [{ token: 1 }, 'name'],
    [{ name: 'a' }, 'token or force'],
    [{ name: 'a', token: -1 }, 'token'],
    [{ name: 'a', force: 'no' }, 'force'],
    [{ name: 'a', force: true, protocol: 'nfs' }, 'unknown protocol'],
    [{ name: 'a', force: true, reason: 'x'.repeat(2001) }, 'reason'],
  ])('refuses a malformed unlock (%#)', async (fields, cause) => {
    expect(await unlock(fields)).toMatchObject({
      status: 400,
      error: expect.stringContaining(cause),
    });
  });

  describe('the stream', () => {
    it('resumes at another member and misses nothing', async () => {
      await redis.call('LOCK', 'ACQUIRE', 'r:stays', 'a', 'PX', HOUR);
      await redis.call('SET', 'r:goes', 'a', 'NX', 'PX', HOUR);
      const first = await stream(admin, 'prefix=r:');
      await first.close();
      // Joining a queue takes no revision.
      await contend.redis('r:stays').then(({ granted }) => void granted.catch(() => {}));
      await until(async () => (await redis.call('LOCK', 'QUEUE', 'r:stays')).length, 30_000);
      await redis.call('DELIFEQ', 'r:goes', 'a');
      await redis.call('SET', 'r:comes', 'a', 'NX', 'PX', HOUR);
      const second = await stream(otherAdmin, 'prefix=r:', first);
      await second.until(() => second.table.has('redis r:comes'));
      expect(second.resumed).toBe(true);
      expect(second.events.map(({ kind }) => kind)).toEqual(['queued', 'released', 'granted']);
      expect([...second.table.values()]).toMatchObject([{ waiters: 1 }, { name: 'r:comes' }]);
      for (const revision of [0, second.revision + 1000]) {
        expect((await stream(admin, 'prefix=r:', { revision })).resumed).toBe(false);
      }
    });

    it('sends the cluster, and countdowns of visible locks', async () => {
      await redis.call('SET', 'visible', 'a', 'NX', 'PX', HOUR);
      const live = await stream(admin, 'prefix=visible');
      const locks = [
        { protocol: 'redis', name: 'visible' },
        { protocol: 'nfs', name: 'x' },
      ];
      live.socket.send(JSON.stringify({ type: 'visible', locks }));
      const last = (wanted) => live.messages.findLast(({ type }) => type === wanted);
      await live.until(() => last('countdown'));
      expect(last('countdown').locks).toHaveLength(1);
      expect(last('countdown').locks[0].leaseMsLeft).toBeLessThan(HOUR);
      expect(last('cluster').cluster.members).toHaveLength(2);
      live.socket.send('{"type":"visible","locks":[null]}');
      expect(await live.closed).toBe(1008);
    });

    it('follows plain keys only when asked to', async () => {
      const [all, locks] = [
        await stream(admin, 'prefix=p:&all=1'),
        await stream(admin, 'prefix=p:'),
      ];
      await redis.call('SET', 'p:cache', 'x'.repeat(5000), 'PX', HOUR);
      await redis.call('SET', 'p:lock', 'a', 'NX', 'PX', HOUR);
      for (const one of [all, locks]) await one.until(() => one.table.has('redis p:lock'));
      expect([all.table.size, locks.table.size]).toEqual([2, 1]);
      expect(all.table.get('redis p:cache')!.holder).toHaveLength(1025);
    });

    it('sends a new table after a flush', async () => {
      const other = await newRedis();
      await other.call('SELECT', 5);
      await other.call('SET', 'flushed', 'a', 'NX', 'PX', HOUR);
      const first = await stream(admin, 'prefix=5:');
      expect(first.table.size).toBe(1);
      await other.call('FLUSHDB');
      expect(await first.closed).toBe(1013);
      const second = await stream(admin, 'prefix=5:', first);
      expect([second.resumed, second.table.size]).toEqual([false, 0]);
      expect(await story('redis', '5:flushed')).toEqual(['granted', 'flush']);
    });

    it.each([
      ['/api/stream', { origin: 'https://other.example' }, 403],
      ['/api/stream', { headers: { host: 'other.example' } }, 421],
      ['/api/stream?since=soon', {}, 400],
      ['/api/nothing', {}, 404],
    ])('refuses %s with %j', async (path, options, status) => {
      const socket = new WebSocket(`ws://127.0.0.1:${admin}${path}`, options);
      const [, response] = await once(socket, 'unexpected-response');
      expect(response.resume().statusCode).toBe(status);
    });

    it('leaves other requests as they are', async () => {
      expect(await get('stream')).toMatchObject({ status: 426 });
      const headers = { connection: 'upgrade', upgrade: 'h2c', 'content-type': 'application/json' };
      const sent = request({
        host: '127.0.0.1',
        port: admin,
        path: '/api/unlock',
        method: 'POST',
        headers,
      });
      const [response] = await once(sent.end('{"name":"free","force":true}'), 'response');
      expect(response.resume().statusCode).toBe(404);
    });
  });

  it('finds the locks again after a restart', async () => {
    const withoutTimes = async () =>
      (await get('locks')).locks.map((lock) => ({ ...lock, leaseMsLeft: undefined }));
    await (await contend.etcd('/kept')).granted;
    // It waits as a Mutex does. The stop would end a Lock call, whose key may then be cleaned up.
    const lease = await etcd.grant(3600);
    await etcd.put(`/kept/${lease.toString(16)}`, '', undefined, lease);
    await until(async () => (await story('etcd', '/kept')).length === 2, 30_000);
    const wanted = (locks) => locks.filter(({ name }) => /^(\/kept|k:)/.test(name));
    const before = wanted(await withoutTimes());
    const live = await stream(admin);
    await cluster.members[0]!.stop('SIGTERM');
    await live.closed;
    cluster.members[0]!.start();
    await cluster.allHealthy();
    expect(wanted(await withoutTimes())).toEqual(before);
  });
});
