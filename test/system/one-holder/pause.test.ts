// A pause refuses only what would end a newer hold, or harm on behalf of a caller that has gone.
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { LEASE, LOCK } from '../../../packages/adapter-etcd/src/wire/api.ts';
import { FaultyCluster } from '../../support/faulty-cluster.ts';
import { encode, RawClient } from '../../support/redis.ts';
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

/** `K` stands for the key, and semicolons separate commands. */
const commands = (lines, key) =>
  lines
    .split('; ')
    .filter(Boolean)
    .map((line) => {
      const [name, ...args] = line.split(' ').map((word) => (word === 'K' ? key : word));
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
];
const REFUSED = [
  ...['LOCK RELEASE K a', 'LOCK FORCE K', 'SET K a XX PX 1 FENCE', 'PEXPIRE K 1', 'SET K b'].map(
    (late) => ['LOCK ACQUIRE K a EX 600', late, 'LOCK ACQUIRE K a EX 600', 'GET K', 'a'],
  ),
  [share('a'), 'LOCK RELEASE K a', `LOCK RELEASE K a; ${share('a')}`, 'GET K', 'a'],
  ['JOIN K a', 'LEAVE K a', 'LEAVE K a; JOIN K a', 'HKEYS K', ['a']],
  ['JOIN K a', 'DEL K', 'DEL K; JOIN K a', 'HKEYS K', ['a']],
  ['JOIN K a', 'DEL K', 'DEL K; JOIN K b', 'HKEYS K', ['b']],
  [`JOIN K a; JOIN K ${'x'.repeat(5000)}`, 'DEL K', 'JOIN K a', 'HLEN K', 2],
];

async function members() {
  for (const member of faulty.cluster.members) await drain(member);
  return [await faulty.cluster.follower(), await faulty.cluster.leader()];
}

it.each([
  ['freeze', 'waits'],
  ['freeze', 'has gone'],
  ['delay', 'waits'],
  ['delay', 'has gone'],
] as const)('after a %s, Redis judges each request of a caller that %s', async (fault, caller) => {
  const [member, leader] = await members();
  const other = await redisAt(leader);
  const rows = [...APPLIED, ...APPLIED_IF_WAITING, ...REFUSED];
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
  const expected = rows.map((row) => [row[1], caller === 'waits' ? row[4] : row.at(-1)]);
  await expect
    .poll(async () => (await run(3)).map((answer, at) => [rows[at][1], answer]))
    .toEqual(expected);
  if (caller === 'waits')
    expect(rows.filter((_, at) => replies[at] instanceof Error)).toEqual(REFUSED);
  const metrics = await (await fetch(`http://127.0.0.1:${member.ports.admin}/metrics`)).text();
  const cause = caller === 'waits' ? 'refused' : 'departed';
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
  await Promise.all([etcd.call(LOCK.unlock, { key }), put, pass(20).then(() => faulty.heal())]);
  expect((await set).error).toBe(0);
  await expect.poll(async () => (await etcd.prefix('locks/')).kvs).toEqual([]);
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
