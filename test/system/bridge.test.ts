import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { BoltReader } from '../../packages/adapter-etcd/src/backup/bolt-reader.ts';
import { KeyValue } from '../../packages/adapter-etcd/src/gen/kv.ts';
import { MAINTENANCE } from '../../packages/adapter-etcd/src/wire/api.ts';
import { Cluster, MAIN } from '../support/cluster.ts';
import { Etcd } from '../support/etcd.ts';
import { freePort } from '../support/ports.ts';
import { Redis } from '../support/redis.ts';
import { startRestored } from '../support/restore.ts';
import { until } from '../support/until.ts';
import { BodyReader, body, Op, ZooKeeper } from '../support/zookeeper.ts';

const EPHEMERAL = 1;
const EPHEMERAL_SEQUENTIAL = 3;
const NO_AUTH = -102;
const LONG = 600_000;
const PATIENT = { timeout: 30_000 };

describe('a bridged lock', () => {
  let cluster: Cluster;
  let etcd: Etcd;
  let redis: Redis;
  let zookeeper: ZooKeeper;
  let consul: string;
  const opened: { close(): void }[] = [];
  const ports = () => cluster.members[0]!.ports;
  const kept = (client) => {
    opened.push(client);
    return client;
  };
  const post = async (path, change) => {
    const headers = { 'content-type': 'application/json' };
    const init = { method: 'POST', headers, body: JSON.stringify(change) };
    const response = await fetch(`http://127.0.0.1:${ports().admin}${path}`, init);
    return { status: response.status, ...(await response.json()) };
  };
  const add = (name, places?) => post('/api/bridges', { action: 'add', name, places });
  const remove = (name) => post('/api/bridges', { action: 'remove', name });
  const turnMs = (value) => post('/options', { name: 'bridge-turn-ms', value });
  const lockstep = async (...words) => {
    const args = [MAIN, ...words, '--admin', `127.0.0.1:${ports().admin}`];
    return (await promisify(execFile)(process.execPath, args)).stdout;
  };

  async function connect() {
    etcd = kept(new Etcd(ports().etcd));
    redis = kept(await Redis.open(ports().redis));
    zookeeper = kept(await ZooKeeper.open(ports().zookeeper, 40_000));
  }
  beforeAll(async () => {
    consul = `127.0.0.1:${await freePort()}`;
    cluster = await Cluster.start(1, ['--listen-consul', consul]);
    await connect();
    await until(
      async () => (await add('job/*')).status === 200,
      60_000,
      () => 'bridged',
    );
    await zookeeper.call(Op.create, body.create('/job', ''));
    await turnMs(LONG);
  });
  afterAll(async () => {
    for (const client of opened) client.close();
    await cluster?.stop();
  });

  /** Contenders by each protocol's recipe. */
  async function etcdContender(name) {
    const lease = await etcd.grant(600);
    const key = `${name}/${lease.toString(16)}`;
    const { header } = await etcd.put(key, 'from etcd', undefined, lease);
    const oldest = async () =>
      (await etcd.prefix(`${name}/`)).kvs.sort((a, b) => a.createRevision - b.createRevision)[0];
    const holds = async () => (await oldest())?.key.toString() === key;
    return { token: Number(header!.revision), holds, release: () => etcd.revoke(lease) };
  }
  async function zookeeperContender(name, stem = 'a__lock__') {
    await zookeeper.call(Op.create, body.create(`/${name}`, ''));
    const request = body.create(`/${name}/${stem}`, 'from zookeeper', EPHEMERAL_SEQUENTIAL);
    const path = new BodyReader((await zookeeper.call(Op.create, request)).body).text();
    const holds = async () =>
      (await zookeeper.children(`/${name}`)).every((child) => child.slice(-10) >= path.slice(-10));
    const token = Number((await zookeeper.get(path))!.czxid);
    return { token, path, holds, release: () => zookeeper.call(Op.delete, body.delete(path)) };
  }
  const setNx = (name, owner = 'poller') =>
    redis.call('SET', name, owner, 'NX', 'PX', LONG, 'FENCE');
  async function blocked(name, owner) {
    const client = kept(await Redis.open(ports().redis));
    const token = client.call('LOCK', 'ACQUIRE', name, owner, 'PX', LONG, 'BLOCK', 0);
    token.catch(() => {});
    await expect
      .poll(async () => String(await redis.call('LOCK', 'QUEUE', name)), PATIENT)
      .toContain(owner);
    return { client, token };
  }
  const failure = (reply) =>
    reply.then(
      (value) => value?.message ?? String(value),
      (error) => error.message,
    );
  async function expectNothingLeft(name) {
    await expect.poll(async () => (await etcd.prefix(`${name}/`)).kvs, PATIENT).toEqual([]);
    expect(await zookeeper.children(`/${name}`)).toEqual([]);
    expect(await redis.call('EXISTS', name)).toBe(0);
  }

  it('passes through every kind of contender in order, with rising tokens', async () => {
    const name = 'job/order';
    const first = await setNx(name, 'first');
    const second = await etcdContender(name);
    const third = await blocked(name, 'third');
    const fourth = await zookeeperContender(name);
    expect(await setNx(name)).toBeNull();
    const sixth = await etcdContender(name);
    const holding = async () => [await second.holds(), await fourth.holds(), await sixth.holds()];

    expect(await holding()).toEqual([false, false, false]);
    await redis.call('DEL', name);
    expect(await holding()).toEqual([true, false, false]);
    expect(await redis.call('GET', name)).toBe('bridge etcd from etcd');
    await second.release();
    const thirdToken = await third.token;
    expect(await holding()).toEqual([false, false, false]);
    await third.client.call('LOCK', 'RELEASE', name, 'third');
    expect([await setNx(name), ...(await holding())]).toEqual([null, false, true, false]);
    await fourth.release();
    expect(await sixth.holds()).toBe(false);
    const fifth = await setNx(name);
    expect(await sixth.holds()).toBe(false);
    await redis.call('DEL', name);
    expect(await sixth.holds()).toBe(true);

    const tokens = [first, second.token, thirdToken, fourth.token, fifth, sixth.token];
    expect(tokens).toEqual([...new Set(tokens)].sort((a, b) => a - b));
    expect(tokens).not.toContain(null);
    await sixth.release();
    await expectNothingLeft(name);
  });

  it('drops a turn that nobody takes, and wakes Redisson for it', async () => {
    const name = 'job/turn';
    const listener = kept(await Redis.open(ports().redis));
    await listener.call('SUBSCRIBE', `redisson_lock__channel:{${name}}`);
    const holder = await etcdContender(name);
    const attempt = "return redis.call('hexists', KEYS[1], 'me') + redis.call('exists', KEYS[1])";
    expect(await redis.call('EVAL', attempt, 1, name)).toBe(1);
    const next = await zookeeperContender(name);
    await turnMs(50);
    const message = listener.next();
    await holder.release();
    expect((await message).at(-1)).toBe('0');
    await expect.poll(next.holds, PATIENT).toBe(true);
    await turnMs(LONG);
    await next.release();
    await expectNothingLeft(name);
  });

  it('wakes python-redis-lock for its turn, also if it blocks after the release', async () => {
    await add('signalled', [{ protocol: 'redis', location: 'lock:signalled' }]);
    const wait = () => redis.call('BLPOP', 'lock-signal:signalled', 20);
    for (const isEarly of [true, false]) {
      const holder = await etcdContender('signalled');
      expect(await setNx('lock:signalled')).toBeNull();
      const early = isEarly ? wait() : undefined;
      await holder.release();
      expect(await (early ?? wait())).toEqual(['lock-signal:signalled', '1']);
      expect(await setNx('lock:signalled')).toBeGreaterThan(holder.token);
      await redis.call('DEL', 'lock:signalled');
    }
    await remove('signalled');
  });

  it('gives a poller its turn before a later LOCK waiter, and forgets a waiter who left', async () => {
    const name = 'job/fair';
    const holder = await etcdContender(name);
    const leaver = await blocked(name, 'leaver');
    await setNx(name);
    const waiter = await blocked(name, 'waiter');
    leaver.client.close();
    await expect.poll(async () => (await etcd.prefix(`${name}/`)).kvs.length, PATIENT).toBe(3);
    await holder.release();
    const polled = await setNx(name);
    await redis.call('DEL', name);
    expect(await waiter.token).toBeGreaterThan(polled);
    expect(polled).toBeGreaterThan(holder.token);
    await redis.call('DEL', name);
    await expectNothingLeft(name);
  });

  it('lets no client remove, change or forge a mirror, or jump the queue', async () => {
    const name = 'job/guarded';
    const holder = await zookeeperContender(name);
    const waiter = await etcdContender(name);
    const inEtcd = `${name}/bridge-${holder.token}`;
    const inZooKeeper = `/${name}/${(await zookeeper.children(`/${name}`)).find((child) => child.includes('WRIT'))}`;
    for (const request of [
      () => etcd.delete(inEtcd),
      () => etcd.put(inEtcd, 'mine'),
      () => etcd.put(`${name}/bridge-1`, ''),
    ]) {
      expect(await failure(request())).toMatch(/permission denied/);
    }
    for (const [op, request] of [
      [Op.delete, body.delete(inZooKeeper)],
      [Op.setData, body.setData(inZooKeeper, '')],
      [Op.create, body.create(`${inZooKeeper}/child`, '')],
      [Op.create, body.create(`/${name}/b-lock-0000000000`, '', EPHEMERAL)],
    ]) {
      expect((await zookeeper.call(op, request)).error).toBe(NO_AUTH);
    }
    for (const words of [
      `DEL ${name}`,
      `SET ${name} mine`,
      `PEXPIRE ${name} 1`,
      `RENAME ${name} other`,
      `LOCK ACQUIRE ${name} me PX 1000 SHARED BLOCK 0`,
    ]) {
      expect(await failure(redis.call(...words.split(' '))), words).toMatch(/^NOPERM .*bridged/);
    }
    await redis.call('FLUSHALL');
    expect(await redis.call('EXISTS', name)).toBe(1);
    expect([await holder.holds(), await waiter.holds()]).toEqual([true, false]);

    expect(await redis.call('LOCK', 'FORCE', name)).toBe(holder.token);
    expect([await zookeeper.get(holder.path), await waiter.holds()]).toEqual([undefined, true]);
    await waiter.release();

    await setNx(name, 'holder');
    const behind = await etcdContender(name);
    expect(await failure(redis.call('SET', name, 'thief'))).toMatch(/^NOPERM/);
    const again = "redis.call('del', KEYS[1]); return redis.call('set', KEYS[1], 'x', 'NX')";
    expect(await redis.call('EVAL', again, 1, name)).toBeNull();
    expect(await behind.holds()).toBe(true);
    await behind.release();
    await expectNothingLeft(name);
  });

  it('keeps a turn for those who poll, and gives its ticket to one owner', async () => {
    const name = 'job/pollers';
    const holder = await etcdContender(name);
    await setNx(name);
    expect(await redis.call('PTTL', name)).toBe(LONG);
    await holder.release();
    const waiter = await blocked(name, 'waiter');
    const twice = `redis.call('set', KEYS[1], 'a', 'NX'); redis.call('del', KEYS[1])
      return redis.call('set', KEYS[1], 'b', 'NX')`;
    expect(await failure(redis.call('EVAL', twice, 1, name))).toMatch(/^NOPERM/);
    const polled = await setNx(name);
    expect(await failure(redis.call('HSETNX', name, 'owner', 'b'))).toMatch(/^NOPERM/);
    await redis.call('DEL', name);
    expect(await waiter.token).toBeGreaterThan(polled);
    await redis.call('DEL', name);
  });

  it('serves pollers in the order in which they came, however fast they ask', async () => {
    const name = 'job/polled';
    const ifAbsent = (write) =>
      `if redis.call('exists', KEYS[1]) == 1 then return redis.call('pttl', KEYS[1]) end
      redis.call(${write}) return 'taken'`;
    const [asString, asHash] = ["'set', KEYS[1], ARGV[1]", "'hset', KEYS[1], ARGV[2], 1"];
    let now = 1_700_000_000_000;
    const attempts = {
      redlock: () => redis.call('EVAL', ifAbsent(asString), 1, name, 'redlock', now++),
      plain: () => redis.call('SET', name, 'plain', 'NX', 'GET').then((old) => old ?? 'taken'),
      redisson: () => redis.call('EVAL', ifAbsent(asHash), 1, name, now++, 'uuid:1'),
      lock: () => redis.call('LOCK', 'ACQUIRE', name, 'lock', 'PX', LONG).then((t) => t && 'taken'),
    };
    const order = Object.keys(attempts);
    const holder = await etcdContender(name);
    for (const client of [...order, ...order]) await attempts[client]();
    const last = await etcdContender(name);
    await holder.release();
    for (const [at, next] of order.entries()) {
      expect(await setNx(name, `try-once-${at}`)).toBeNull();
      expect(await failure(redis.call('SET', name, 'thief'))).toMatch(/^NOPERM/);
      for (const client of order.slice(at + 1)) {
        const reply = await attempts[client]();
        // Redisson never asks again after a PTTL of -1.
        if (client === 'redisson') expect(reply).toBeGreaterThan(0);
        expect(reply, `${client} before ${next}`).not.toBe('taken');
      }
      expect(await attempts[next](), next).toBe('taken');
      await redis.call('DEL', name);
    }
    expect(await last.holds()).toBe(true);
    await last.release();
    expect(await setNx(name, 'newcomer')).toBeGreaterThan(last.token);
    await redis.call('DEL', name);
    await expectNothingLeft(name);
  });

  it('keeps one turn for all clients that try once, and none for a holder', async () => {
    const name = 'job/once';
    const isMine = "return redis.call('get', KEYS[1]) == ARGV[1]";
    const queued = async () => (await etcd.prefix(`${name}/`)).kvs.length;
    await setNx(name, 'holder');
    expect(await redis.call('EVAL', isMine, 1, name, 'holder')).toBe(1);
    expect(await queued()).toBe(1);
    for (const owner of ['one', 'two', 'three']) {
      await setNx(name, owner);
      // Redlock's libraries send their release after a failed attempt.
      await redis.call('EVAL', isMine, 1, name, owner);
    }
    expect(await queued()).toBe(2);
    await redis.call('DEL', name);
    expect(await setNx(name, 'four')).not.toBeNull();
  });

  it('bounds the turns of pollers that give up, and ends them all with the first', async () => {
    const name = 'job/given-up';
    const queued = async () => (await etcd.prefix(`${name}/`)).kvs.length;
    const holder = await etcdContender(name);
    await turnMs(300);
    const owners = Array.from({ length: 120 }, (_, i) => `gone-${i}`);
    await Promise.all(owners.flatMap((owner) => [setNx(name, owner), setNx(name, owner)]));
    expect(await queued()).toBeGreaterThan(50);
    expect(await queued()).toBeLessThanOrEqual(102);
    const next = await etcdContender(name);
    const revision = async () => Number((await etcd.prefix(`${name}/`)).header!.revision);
    await holder.release();
    await expect.poll(next.holds, PATIENT).toBe(true);
    // One revision for the release, and one for the end of all turns.
    expect(await revision()).toBe(next.token + 2);
    await turnMs(LONG);
  });

  it('wakes every waiter of python-redis-lock when the turn belongs to one of them', async () => {
    const key = 'lock:woken';
    await add('woken', [{ protocol: 'redis', location: key }]);
    const holder = await etcdContender('woken');
    for (const owner of ['first', 'first', 'second', 'second']) await setNx(key, owner);
    const signals = [];
    for (let i = 0; i < 2; i++) {
      const client = kept(await Redis.open(ports().redis));
      signals.push(client.call('BLPOP', 'lock-signal:woken', 20));
    }
    await expect.poll(() => redis.call('INFO', 'clients'), PATIENT).toMatch(/blocked_clients:2/);
    await holder.release();
    expect(await Promise.all(signals)).not.toContain(null);
    expect(await setNx(key, 'second')).toBeNull();
    expect(await setNx(key, 'first')).toBeGreaterThan(holder.token);
  });

  it('does not take a mirror for the lock of a waiter with the same text', async () => {
    const name = 'job/alike';
    await setNx(name);
    const ahead = await etcdContender(name);
    const waiter = await blocked(name, 'bridge etcd from etcd');
    expect(await redis.call('DEL', name)).toBe(1);
    expect(await redis.call('LOCK', 'QUEUE', name)).toHaveLength(1);
    await ahead.release();
    expect(await waiter.token).toBeGreaterThan(ahead.token);
    await redis.call('DEL', name);
  });

  it('makes the parent of a ZooKeeper contender again', async () => {
    const request = body.create('/job/gone/a__lock__', '', EPHEMERAL_SEQUENTIAL);
    expect((await zookeeper.call(Op.create, request)).error).toBe(0);
    expect(await setNx('job/gone')).toBeNull();
  });

  it('ends with the TTL, the lease or the session of its holder', async () => {
    const name = 'job/ends';
    await setNx(name);
    const session = await ZooKeeper.open(ports().zookeeper);
    await session.call(Op.create, body.create(`/${name}/_c_1-lock-`, '', EPHEMERAL_SEQUENTIAL));
    const last = await etcdContender(name);
    await redis.call('PEXPIRE', name, 1);
    await expect.poll(() => redis.call('GET', name), PATIENT).toMatch(/^bridge zookeeper 0x/);
    await session.call(Op.closeSession, body.none());
    session.close();
    expect(await last.holds()).toBe(true);
    await last.release();
    await expectNothingLeft(name);
  });

  it('takes in the contenders of one protocol when it is added, and leaves them when removed', async () => {
    const [one, two] = [await zookeeperContender('live'), await zookeeperContender('live')];
    const rival = await etcdContender('live');
    expect((await add('live')).status).toBe(423);
    await rival.release();
    expect(await add('live')).toMatchObject({ changed: true });
    expect(await add('live')).toMatchObject({ changed: false });
    const late = await etcdContender('live');
    const shown = await redis.call('EXISTS', 'live');
    expect([await one.holds(), await late.holds(), shown]).toEqual([true, false, 1]);
    expect((await remove('live')).status).toBe(423);
    await late.release();
    expect((await remove('live')).status).toBe(423);
    await one.release();
    expect((await remove('live')).status).toBe(200);
    expect(await zookeeper.children('/live')).toHaveLength(1);
    await two.release();
    await expectNothingLeft('live');
  });

  it('uses the places that are named, and refuses those that overlap or cannot be', async () => {
    const places = [
      { protocol: 'etcd', location: '/locks/report/' },
      { protocol: 'redis/2', location: 'lock:report' },
    ];
    expect((await add('report', places)).bridge.places).toEqual([
      { protocol: 'etcd', location: '/locks/report' },
      { protocol: 'zookeeper', location: '/report' },
      places[1],
      { protocol: 'consul', location: 'report', suffix: '/.lock' },
    ]);
    const errors = [
      await add('job/one'),
      await add('other', places),
      await add('a//b'),
      await add('*'),
      await add('x', [{ protocol: 'redis', location: 'x*' }]),
      await remove('nothing'),
    ].map(({ error }) => error);
    expect(errors).toEqual([
      "its name or a place overlaps 'job/*'",
      "its name or a place overlaps 'report'",
      expect.stringContaining("zookeeper '/a//b': a path begins with a slash, and has no '//'"),
      'a name is needed',
      'a place can end with * only if the name does',
      "'nothing' is not bridged",
    ]);
  });

  it('is one row with one queue, and an administrator can release it', async () => {
    const name = 'job/listed';
    const get = async (path) => (await fetch(`http://127.0.0.1:${ports().admin}${path}`)).json();
    const holder = await zookeeperContender(name);
    const waiter = await etcdContender(name);
    await setNx(name);
    const row = { name, holder: 'zookeeper: from zookeeper', token: holder.token, waiters: 2 };
    expect((await get(`/api/locks?prefix=${name}`)).locks).toMatchObject([
      { protocol: 'bridge', ...row },
    ]);
    const { locks } = await get('/locks');
    expect(locks.filter((one) => one.name.endsWith(name))).toMatchObject([
      { door: 'bridge', ...row },
    ]);

    expect((await post('/api/unlock', { name, token: waiter.token })).status).toBe(409);
    expect((await post('/api/unlock', { name, token: holder.token, reason: 'stuck' })).status).toBe(
      200,
    );
    expect(await waiter.holds()).toBe(true);
    const stdout = await lockstep('inspect', name);
    expect(stdout.match(/^\w+ lock .*/gm)).toEqual([`bridge lock '${name}' is held; 1 waiting`]);
    const { holders, queue, history } = await get(`/api/lock?protocol=bridge&name=${name}`);
    expect(holders).toMatchObject([{ owner: 'etcd: from etcd', lease: expect.any(String) }]);
    expect(queue).toMatchObject([{ owner: 'redis: the next client that polls' }]);
    expect(history.slice(0, 2)).toMatchObject([
      { kind: 'granted', token: waiter.token },
      { kind: 'forced', token: holder.token, reason: 'stuck' },
    ]);
  });

  it('is listed as closed during a delay, which an administrator can end', async () => {
    const name = 'job/closed';
    const get = async (path) => (await fetch(`http://127.0.0.1:${ports().admin}${path}`)).json();
    const [holder, waiter] = [await etcdContender(name), await etcdContender(name)];
    await redis.call('LOCK', 'FORCE', name, 'DELAY', LONG);
    expect((await get(`/api/locks?prefix=${name}`)).locks).toMatchObject([{ closed: true }]);
    expect([await holder.holds(), await waiter.holds()]).toEqual([false, false]);
    await setNx(name);
    expect((await remove('job/*')).error).toMatch(/needs its bridge: clients of \w+ and /);
    expect((await post('/api/unlock', { name, token: holder.token })).status).toBe(200);
    expect(await waiter.holds()).toBe(true);
  });

  it('counts its contenders under the bridge alone', async () => {
    const gauges = async () => {
      const text = await (await fetch(`http://127.0.0.1:${ports().admin}/metrics`)).text();
      const lines = text.matchAll(/^lockstep_locks?_(held|waiters)\{protocol="(\w+)"\} (.*)$/gm);
      return Object.fromEntries([...lines].map(([, what, of, n]) => [`${of} ${what}`, Number(n)]));
    };
    const before = await gauges();
    await setNx('job/counted-1');
    await blocked('job/counted-1', 'waiter');
    for (const contend of [etcdContender, zookeeperContender]) {
      await contend('job/counted-2');
      await contend('job/counted-2');
    }
    await blocked('job/counted-2', 'waiter');
    const put = async (path) =>
      (await fetch(`http://${consul}/v1/${path}`, { method: 'PUT' })).json();
    const { ID } = await put('session/create');
    expect(await put(`kv/job/counted-3/.lock?acquire=${ID}`)).toBe(true);
    await setNx('unbridged');
    expect(await gauges()).toEqual({
      ...before,
      'bridge held': before['bridge held'] + 3,
      'bridge waiters': before['bridge waiters'] + 5,
      'redis held': before['redis held'] + 1,
    });
  });

  it('ends its turns in a restored cluster, and keeps its holder and waiters', async () => {
    const name = 'job/restored';
    const holder = await etcdContender(name);
    for (const owner of ['own', 'own', 'shared']) await setNx(name, owner);
    const waiter = await etcdContender(name);
    expect((await etcd.prefix(`${name}/`)).kvs).toHaveLength(4);
    const file = join(cluster.directory, 'backup');
    const fencedToken = (client) =>
      client.call('EVAL', "return redis.call('incr', KEYS[1])", 1, 'redisson_lock_token:{a}');
    await fencedToken(redis);
    await lockstep('snapshot', 'save', file);
    const lostToken = await fencedToken(redis);
    const restored = await startRestored(1, file);
    onTestFinished(() => restored.stop());
    const { kvs } = await kept(new Etcd(restored.members[0]!.ports.etcd)).prefix(`${name}/`);
    const tickets = kvs.map(({ createRevision }) => createRevision).sort((a, b) => a - b);
    expect(tickets).toEqual([holder.token, waiter.token]);
    const client = kept(await Redis.open(restored.members[0]!.ports.redis));
    expect(await fencedToken(client)).toBeGreaterThan(lostToken);
  });

  it("leaves its mirrors out of a snapshot in etcd's format", async () => {
    const name = 'job/saved';
    const holder = await setNx(name);
    await etcdContender(name);
    await etcd.put('unbridged/bridge-1', 'data');
    const joint = await redis.call('LOCK', 'HOLD', 'joint', 'me', 'PX', 600_000);
    const blobs = [];
    const stream = etcd.stream(MAINTENANCE.snapshot, ({ blob }) => blobs.push(blob));
    await once(stream.end({}), 'end');
    const file = Buffer.concat(blobs);
    const rows = new BoltReader((at, length) => file.subarray(at, at + length)).rows('key');
    const saved = [...rows].map(([, value]) => Buffer.from(KeyValue.decode(value).key).toString());
    const live = (await etcd.prefix(`${name}/`)).kvs.map(({ key }) => key.toString());
    expect(live.filter((key) => !saved.includes(key))).toEqual([`${name}/bridge-${holder}`]);
    expect(live).toHaveLength(2);
    expect(saved).toContain('unbridged/bridge-1');
    expect((await etcd.prefix('joint/')).kvs).toHaveLength(1);
    expect(saved).not.toContain(`joint/bridge-${joint}`);
  });

  it('is added, listed and removed from the command line', async () => {
    const run = (...words) => lockstep('bridge', ...words);
    expect(await run('add', 'mail:*', '--zookeeper', '/mail/*', '--redis-db', '1')).toContain(
      'mail:* is bridged: etcd mail:*, zookeeper /mail/*, redis/1 mail:*, consul mail:*/.lock\n',
    );
    expect(await run('list')).toContain(
      'etcd job/*, zookeeper /job/*, redis job/*, consul job/*/.lock',
    );
    expect(await run('remove', 'mail:*')).toBe('mail:* is no longer bridged\n');
  });

  it('keeps its queue through a restart', async () => {
    const name = 'job/restart';
    await setNx(name, 'holder');
    const waiter = await etcdContender(name);
    await setNx(name);
    const [member] = cluster.members;
    await member!.stop('SIGTERM');
    member!.start();
    await cluster.allHealthy();
    await connect();
    await redis.call('DEL', name);
    expect([await waiter.holds(), await setNx(name)]).toEqual([true, null]);
    await waiter.release();
    expect(await setNx(name)).toBeGreaterThan(waiter.token);
  });
});
