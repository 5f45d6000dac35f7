// @module-tag first

// A pause or a backlog refuses no caller that waits, and one that has gone frees nothing.
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { KV, LEASE, LOCK } from '../../../packages/adapter-etcd/src/wire/api.ts';
import { FaultyCluster } from '../../support/faulty-cluster.ts';
import { encode, RawClient } from '../../support/redis.ts';
import { setOptionAt } from '../../support/set-option.ts';
import { pass } from '../../support/until.ts';
import { body, Op } from '../../support/zookeeper.ts';
import { drain, etcdAt, LIMIT_MS, redisAt, zooKeeperAt } from './callers.ts';

let faulty: FaultyCluster;

beforeAll(async () => {
  faulty = await FaultyCluster.start();
});
afterEach(() => faulty.heal());
afterAll(() => faulty?.stop());

const IF_IN = "if redis.call('hexists', KEYS[1], ARGV[1]) == 0 then return 0 end";
const EXPIRE = "return redis.call('pexpire', KEYS[1], 600000)";
const SCRIPTS = {
  JOIN: `redis.call('hincrby', KEYS[1], ARGV[1], 1) ${EXPIRE}`,
  RENEW: `${IF_IN} ${EXPIRE}`,
  LEAVE: `${IF_IN} return redis.call('hdel', KEYS[1], ARGV[1])`,
  PERMIT: "if tonumber(redis.call('get', KEYS[1])) > 0 then return redis.call('decr', KEYS[1]) end",
};

/** `K` stands for the key, and `K2` for another. Semicolons separate commands. */
const commands = (lines, key) =>
  lines
    .split('; ')
    .filter(Boolean)
    .map((line) => {
      const [name, ...args] = line.split(' ').map((word) => word.replace(/^K(?=\d?$)/, key));
      return name in SCRIPTS ? ['EVAL', SCRIPTS[name], '1', ...args] : [name, ...args];
    });

const REENTER = 'LOCK ACQUIRE K a EX 600 REENTRANT';
const share = (owner) => `LOCK ACQUIRE K ${owner} EX 600 SHARED`;

// Before the pause, the late request, during the pause, the question afterwards, and its answer.
const APPLIED = [
  ['', 'INCR K', 'INCR K', 'GET K', '2'],
  ['', 'HINCRBY K f 1', 'HINCRBY K f 1', 'HGET K f', '2'],
  ['', 'LPUSH K a', 'LPUSH K b', 'LLEN K', 2],
  ['', 'XADD K * a 1', 'XADD K * b 1', 'XLEN K', 2],
  ['LPUSH K a', 'LREM K 1 a', 'LPUSH K b', 'LLEN K', 1],
  ['HSET K a 1', 'HDEL K a', 'HSET K b 1', 'HKEYS K', ['b']],
  ['SET K a NX EX 600', 'DEL K', '', 'EXISTS K', 0],
  ['LOCK ACQUIRE K a EX 600', 'LOCK RELEASE K a', '', 'EXISTS K', 0],
  [REENTER, `${REENTER}; LOCK RELEASE K a`, '', 'GET K', 'a'],
  ['LOCK ACQUIRE K a EX 600', 'LOCK FORCE K', '', 'EXISTS K', 0],
  ['LOCK ACQUIRE K a EX 600', 'MULTI; LOCK FORCE K; EXEC', '', 'EXISTS K', 0],
  ['SET K a NX EX 600', 'EXPIREAT K 9000000000', 'EXPIRE K 600', 'EXPIRETIME K', 9e9],
  [share('a'), 'LOCK RELEASE K a', share('b'), 'GET K', 'b'],
  ['JOIN K a', 'RENEW K a', 'JOIN K b; LEAVE K b', 'HKEYS K', ['a']],
  ['JOIN K a', 'LEAVE K a', 'JOIN K b', 'HKEYS K', ['b']],
  // A value that a newer one has replaced is no hole
  ['', 'SET K2 a; RPUSH K a', 'SET K2 b; RPUSH K b', 'LLEN K', 2],
  ['SET K a NX EX 600', 'SET K2 a EX 600; DEL K', 'DEL K2', 'EXISTS K', 0],
  ['', 'MSET K2 a K3 a; INCR K', 'SETEX K2 600 b; SET K3 b', 'GET K', '1'],
  ['', 'HSET K f a; HSET K g a', 'HSET K f b', 'HGET K g', 'a'],
];
// The last two are the answers if the caller waits, and if it has gone.
const APPLIED_IF_WAITING = [
  ['', 'SET K a', 'SET K b', 'GET K', 'a', 'b'],
  ['', 'SET K a', 'DEL K', 'GET K', 'a', null],
  ['', 'DEL K', 'SET K b EX 600', 'GET K', null, 'b'],
  ['', 'HSET K f a', 'HSET K f b', 'HGET K f', 'a', 'b'],
  ['', 'DEL K', 'HSET K f b; EXPIRE K 600', 'EXISTS K', 0, 1],
  ['LPUSH K a', 'RPOP K', 'LPUSH K b', 'LLEN K', 1, 2],
  ['ZADD K 1 a', 'ZPOPMIN K', '', 'ZCARD K', 0, 1],
  ['SET K 1', 'PERMIT K', '', 'GET K', '0', '1'],
  ['', 'SET K a NX EX 600', '', 'GET K', 'a', null],
  ['', 'SET K a NX EX 600', 'SET K b NX EX 600; DEL K', 'GET K', 'a', null],
  ['', 'JOIN K a', 'JOIN K b', 'HLEN K', 2, 1],
  ['', share('a'), share('b'), 'GET K', 'b,a', 'b'],
  // No holes
  ['', 'SET K2 10; INCR K', 'INCR K2', 'GET K', '1', null],
  ['', 'MSET K2 a K3 a; INCR K', 'SET K2 b', 'GET K', '1', null],
  ['', 'DEL K2; INCR K', 'HSET K2 f b', 'GET K', '1', null],
  ['', 'DEL K; RPUSH K a', 'DEL K; RPUSH K a', 'LLEN K', 1, 1],
  ['', 'SET K 10 NX EX 600; DECR K', '', 'GET K', '9', null],
  ['', 'INCR K; SET K 10; INCR K; INCR K', 'SET K 20', 'GET K', '12', '21'],
];
const TAKE = 'LOCK ACQUIRE K a EX 600';
// A silent caller is treated like one that has gone.
const ENDS_NEWER_HOLD = [
  ...['LOCK RELEASE K a', 'LOCK FORCE K', 'SET K a XX PX 1 FENCE', 'PEXPIRE K 1'].map((late) => [
    ...[TAKE, late, TAKE],
    ...['GET K', null, 'a'],
  ]),
  [TAKE, 'SET K b', TAKE, 'GET K', 'b', 'a'],
  [share('a'), 'LOCK RELEASE K a', `LOCK RELEASE K a; ${share('a')}`, 'GET K', null, 'a'],
  ['JOIN K a', 'LEAVE K a', 'LEAVE K a; JOIN K a', 'HKEYS K', [], ['a']],
  ['JOIN K a', 'DEL K', 'DEL K; JOIN K a', 'HKEYS K', [], ['a']],
  ['JOIN K a', 'DEL K', 'DEL K; JOIN K b', 'HKEYS K', [], ['b']],
  [`JOIN K a; JOIN K ${'x'.repeat(5000)}`, 'DEL K', 'JOIN K a', 'HLEN K', 0, 2],
];

async function members() {
  for (const member of faulty.cluster.members) await drain(member);
  return [await faulty.cluster.follower(), await faulty.cluster.leader()];
}

it.each([
  ['freeze', 'waits'],
  ['freeze', 'is silent'],
  ['freeze', 'has gone'],
  ['delay', 'waits'],
  ['delay', 'is silent'],
  ['delay', 'has gone'],
] as const)('after a %s, Redis judges each request of a caller that %s', async (fault, caller) => {
  const [member, leader] = await members();
  await setOptionAt(leader, 'late-request-age', caller === 'is silent' ? 250 : 60_000);
  const other = await redisAt(leader);
  const rows = [...APPLIED, ...APPLIED_IF_WAITING, ...ENDS_NEWER_HOLD];
  const clients = await Promise.all(rows.map(() => redisAt(member)));
  const run = (column, clientOf = (_at) => other) =>
    Promise.all(
      rows.map(async (row, at) => {
        const replies = clientOf(at).pipeline(commands(row[column], `${fault}-${caller}-${at}`));
        return (await Promise.all(replies)).at(-1);
      }),
    );
  await run(0, (at) => clients[at]);
  await drain(member);
  await faulty.inject(fault, member);
  const late = run(1, (at) => clients[at]).catch(() => []);
  if (fault === 'delay') await redisAt(member);
  await pass(LIMIT_MS);
  if (caller === 'has gone') for (const client of clients) client.close();
  if (fault === 'delay') await redisAt(member).then(() => pass(LIMIT_MS));
  await run(2);
  await faulty.heal();
  const replies = await late;
  await drain(member);
  const refused = caller === 'is silent' ? ENDS_NEWER_HOLD : [];
  const expected = rows.map((row) => [
    row[1],
    caller === 'has gone' || refused.includes(row) ? row.at(-1) : row[4],
  ]);
  await expect
    .poll(async () => (await run(3)).map((answer, at) => [rows[at][1], answer]))
    .toEqual(expected);
  if (caller !== 'has gone')
    expect(rows.filter((_, at) => replies[at] instanceof Error)).toEqual(refused);
  if (caller === 'waits') return;
  const metrics = await (await fetch(`http://127.0.0.1:${member.ports.admin}/metrics`)).text();
  const cause = caller === 'is silent' ? 'refused' : 'departed';
  expect(metrics).toMatch(new RegExp(`late_requests_dropped_total{cause="${cause}"} [1-9]`));
  await expect.poll(() => member.output).toContain('A late request was not applied');
});

it('etcd and ZooKeeper clients notice no pause, and a revoke outlives its program', async () => {
  const [member, leader] = await members();
  const [etcd, leaving, otherEtcd] = await Promise.all([member, member, leader].map(etcdAt));
  const [zooKeeper, otherZooKeeper] = await Promise.all([member, leader].map(zooKeeperAt));
  const [ID, lease] = [await leaving.grant(600), await etcd.grant(600)];
  await leaving.call(LOCK.lock, { name: Buffer.from('locks/revoked'), lease: ID });
  await zooKeeper.call(Op.create, body.create('/shared'));
  await drain(member);
  await faulty.inject('freeze', member);
  const put = etcd.put('shared', 'late');
  const set = zooKeeper.call(Op.setData, body.setData('/shared', 'late'));
  await expect(leaving.call(LEASE.revoke, { ID }, LIMIT_MS)).rejects.toThrow();
  leaving.close();
  await otherEtcd.put('shared', 'newer');
  await otherZooKeeper.call(Op.setData, body.setData('/shared', 'newer'));
  // As with round robin: the grant comes from one member, and the release goes to the next.
  const { key } = await otherEtcd.call(LOCK.lock, { name: Buffer.from('locks/moved'), lease });
  // An earlier hold makes the history look like that of a retry.
  await pass(LIMIT_MS);
  await otherEtcd.call(LOCK.unlock, { key });
  await otherEtcd.call(LOCK.lock, { name: Buffer.from('locks/moved'), lease });
  await Promise.all([etcd.call(LOCK.unlock, { key }), put, pass(20).then(() => faulty.heal())]);
  expect((await set).error).toBe(0);
  await expect.poll(async () => (await etcd.prefix('locks/')).kvs).toEqual([]);
});

it('a revoke outlives its program also if its input waits behind other connections', async () => {
  const [member] = await members();
  const connect = (length) => Promise.all(Array.from({ length }, () => etcdAt(member)));
  const [busy, leaving] = [await connect(60), await connect(30)];
  const ids = await Promise.all(leaving.map((one) => one.grant(600)));
  await Promise.all(ids.map((ID, at) => busy[at].put(`held/${at}`, '', undefined, ID)));
  await faulty.inject('freeze', member);
  const read = { key: Buffer.from('held/0'), serializable: true };
  const reads = busy.flatMap((one) => Array.from({ length: 100 }, () => one.call(KV.range, read)));
  // The reads must be sent first, and the closes must arrive before the thaw.
  await pass(LIMIT_MS);
  await Promise.all(
    leaving.map((one, at) =>
      one.call(LEASE.revoke, { ID: ids[at] }, LIMIT_MS).catch(() => one.close()),
    ),
  );
  await pass(50);
  await Promise.all([faulty.heal(), ...reads]);
  await expect.poll(async () => (await busy[0].prefix('held/')).kvs.length).toBe(0);
});

it.each([100, 1000])('a pipeline of %i writes ends although its client exits', async (count) => {
  const [member] = await members();
  const [redis, leaving] = [await redisAt(member), await RawClient.open(member.ports.redis)];
  const [counter, lock] = [`n${count}`, `lock${count}`];
  await redis.call('SET', lock, 'me', 'NX', 'EX', '600');
  const words = [...Array(count).fill(['INCR', counter]), ['DEL', lock]];
  leaving.socket.write(Buffer.concat(words.map((one) => Buffer.from(encode(one)))), () =>
    leaving.socket.destroy(),
  );
  await expect.poll(() => redis.call('MGET', counter, lock)).toEqual([`${count}`, null]);
});

it('a program whose grant waited in a pause can send its release and exit', async () => {
  const [member] = await members();
  const [redis, leaving] = [await redisAt(member), await RawClient.open(member.ports.redis)];
  await faulty.inject('freeze', member);
  const granted = leaving.call('SET', 'exits', 'me', 'NX', 'EX', '600');
  await pass(LIMIT_MS);
  member.signal('SIGCONT');
  // While connections keep coming, the member dates what it reads back to the pause.
  const arrivals = setInterval(() => void redisAt(member).catch(() => undefined), 2);
  expect(await granted.finally(() => clearInterval(arrivals))).toBe('+OK\r\n');
  leaving.socket.end(encode(['DEL', 'exits']));
  await expect.poll(() => redis.call('EXISTS', 'exits')).toBe(0);
  await drain(member);
});

/** Scripts that keep a connection busy. Each counts itself in that key. */
const backlog = (key, count) =>
  Array(count).fill([
    'EVAL',
    "for i = 1, 40000 do end return redis.call('incr', KEYS[1])",
    '1',
    key,
  ]);
const bytesOf = (words) => Buffer.concat(words.map((one) => Buffer.from(encode(one))));

/** The number of such scripts that take a member over a second. */
async function slowCount(member) {
  const redis = await redisAt(member);
  await Promise.all(redis.pipeline(backlog('warm', 20)));
  const startedMs = performance.now();
  await Promise.all(redis.pipeline(backlog('warm', 40)));
  return Math.min(600, Math.ceil((40 * 2000) / (performance.now() - startedMs)));
}

it.each(['the same', 'another'])(
  'a closed pipeline frees no lock that was taken since at %s member',
  async (where) => {
    const [member, leader] = await members();
    const [lock, state, done] = ['lock', 'state', 'done'].map((key) => `${key} at ${where}`);
    const [holder, rival] = [
      await RawClient.open(member.ports.redis),
      await redisAt(where === 'another' ? leader : member),
    ];
    const count = await slowCount(member);
    await holder.call('SET', lock, 'a', 'NX', 'EX', '600');
    holder.socket.write(bytesOf([...backlog(done, count), ['SET', state, 'old'], ['DEL', lock]]));
    await pass(LIMIT_MS);
    holder.socket.destroy();
    await rival.call('DEL', lock);
    expect(await rival.call('SET', lock, 'b', 'NX', 'EX', '600')).toBe('OK');
    await rival.call('SET', state, 'new');
    await expect.poll(() => rival.call('GET', done)).toBe(`${count}`);
    await drain(member);
    expect(await rival.call('MGET', lock, state)).toEqual(['b', 'new']);
  },
);

it('a half-closed bulk load that reads its replies is applied whole', async () => {
  const [member, leader] = await members();
  const [loader, other] = [await RawClient.open(member.ports.redis), await redisAt(leader)];
  const count = await slowCount(member);
  const end = ['SETNX claim a', 'SET loaded a', 'LPUSH jobs a b', 'RPOP jobs', 'INCR last'];
  loader.socket.end(bytesOf([...backlog('rows', count), ...end.map((line) => line.split(' '))]));
  await pass(LIMIT_MS);
  await other.call('SET', 'loaded', 'b');
  await expect.poll(() => other.call('MGET', 'claim', 'last')).toEqual(['a', '1']);
  expect(await other.call('LRANGE', 'jobs', '0', '-1')).toEqual(['b']);
});
