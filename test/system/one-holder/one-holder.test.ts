// @module-tag first

// What becomes of a request that is held up inside the cluster. All tests share three members.
import { randomUUID } from 'node:crypto';
import { connect } from '@lockstep/client';
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { ELECTION, LOCK } from '../../../packages/adapter-etcd/src/wire/api.ts';
import { within } from '../../chaos/stage.ts';
import type { Member } from '../../support/cluster.ts';
import { FaultyCluster } from '../../support/faulty-cluster.ts';
import { encode, RawClient, type Reply } from '../../support/redis.ts';
import { setOptionAt } from '../../support/set-option.ts';
import { pass, until } from '../../support/until.ts';
import { body, Op } from '../../support/zookeeper.ts';
import { drain, etcdAt, ioredis, LIMIT_MS, redisAt, zooKeeperAt } from './callers.ts';
import { STORIES, STRICT_STORIES } from './stories.ts';

const ROLES = ['leader', 'follower'] as const;
const upTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i + 1);

let faulty: FaultyCluster;

beforeAll(async () => {
  faulty = await FaultyCluster.start();
});
afterEach(() => faulty.heal());
afterAll(() => faulty?.stop());

/** A member in this role, and another one. */
async function pick(role: (typeof ROLES)[number]): Promise<[Member, Member]> {
  for (const member of faulty.cluster.members) await drain(member);
  const member = await faulty.cluster[role]();
  return [member, faulty.others(member)[0]!];
}

async function untilBlocked(member: Member, count: number): Promise<void> {
  const redis = await redisAt(member);
  await expect.poll(() => redis.call('INFO', 'clients')).toContain(`blocked_clients:${count}\r`);
  await drain(member);
}

async function setRule(value: string): Promise<void> {
  const [leader] = await pick('leader');
  await setOptionAt(leader, 'late-requests', value);
  // The stories' Redis clients give up this soon, some without closing.
  await setOptionAt(leader, 'late-request-age', 250);
}

describe.each(['strict', 'holds'].flatMap((rule) => ROLES.map((role) => [role, rule] as const)))(
  'a request that its caller gave up at a %s, by the rule %s',
  (role, rule) => {
    const stories = rule === 'strict' ? { ...STORIES, ...STRICT_STORIES } : STORIES;
    it.each(['reset', 'delay', 'freeze'] as const)('undoes nothing after a %s', async (fault) => {
      await setRule(rule);
      const [member, other] = await pick(role);
      const callers = await Promise.all(
        Object.values(stories).map((story, i) =>
          story(member, other, `${rule}-${role}-${fault}-${i}`),
        ),
      );
      async function read(): Promise<object> {
        const values = await Promise.all(callers.map((caller) => caller.read()));
        return Object.fromEntries(Object.keys(stories).map((name, i) => [name, values[i]]));
      }
      await faulty.inject(fault, member);
      await Promise.all(callers.map((caller) => caller.giveUp()));
      // On a busy machine, an election can take so long that the others refuse clients.
      await until(() => other.healthy(), 60_000);
      await Promise.all(callers.map((caller) => caller.carryOn()));
      const newer = await read();
      expect(Object.values(newer)).not.toContain(undefined);
      await faulty.heal();
      await drain(member);
      expect(await read()).toEqual(newer);
    });
  },
);

describe.each(['Lock', 'Campaign'])('a cancelled %s', (method) => {
  it.each(['the same', 'another'])('leaves the key of its retry at %s member', async (where) => {
    const [leader, follower] = await pick('leader');
    const first = await etcdAt(follower);
    const second = where === 'another' ? await etcdAt(faulty.others(leader)[1]!) : first;
    const request = { name: Buffer.from(`${method} ${where}`), lease: await first.grant(600) };
    const acquire = (etcd: typeof first, ms?: number): Promise<unknown> =>
      method === 'Lock'
        ? etcd.call(LOCK.lock, request, ms)
        : etcd.call(ELECTION.campaign, request, ms);

    await faulty.inject('freeze', leader);
    await expect(acquire(first, LIMIT_MS)).rejects.toThrow();
    await Promise.all([acquire(second), pass(300).then(() => faulty.heal())]);
    await drain(follower);
    expect((await first.prefix(`${request.name}/`)).kvs).toMatchObject([{ lease: request.lease }]);
  });
});

it('ioredis gets one effect or an error when the quorum is away for 9 s', async () => {
  const [leader, other] = await pick('leader');
  const port = leader.ports.redis;
  const [counting, locking] = [await ioredis({ port }), await ioredis({ port })];
  for (const follower of faulty.others(leader)) await faulty.inject('freeze', follower);
  const count = counting.incr('once').catch(() => 'error');
  const lock = locking.set('once-lock', 'me', 'EX', 600, 'NX').catch(() => 'error');
  await pass(9000);
  await faulty.heal();
  expect.soft(await count).toBeOneOf([1, 'error']);
  expect.soft(await lock).toBeOneOf(['OK', 'error']);
  await drain(leader);
  expect(await (await redisAt(other)).call('GET', 'once')).toBeOneOf(['1', null]);
});

it.each(ROLES)('no job goes to the waiters of a killed %s', async (role) => {
  const [member, other] = await pick(role);
  const key = `jobs-${role}`;
  for (const _ of upTo(5)) void (await redisAt(member)).call('BRPOP', key, '0');
  await untilBlocked(member, 5);
  const producer = await redisAt(other);
  await faulty.inject('kill', member);
  // The proxy between the members runs in this process, and passes the close on a little later.
  if (role === 'follower') await drain(other);
  const jobs = upTo(8).map(String);
  for (const job of jobs) expect(await producer.call('RPUSH', key, job)).toBeTypeOf('number');
  const left = async (): Promise<Reply[]> =>
    ((await producer.call('LRANGE', key, '0', '-1')) as Reply[]).sort();
  await expect.poll(left, { interval: 250, timeout: 20_000 }).toEqual(jobs);
});

describe.each([
  ['follower', 'reset'],
  ['leader', 'delay'],
] as const)('a %s that is cut off by a %s', (role, fault) => {
  it('closes the connection of a SESSION lock before a rival gets it', async () => {
    const [member, other] = await pick(role);
    const [holder, rival] = [await redisAt(member), await redisAt(other)];
    const acquire = ['LOCK', 'ACQUIRE', `session-${role}`];
    expect(await holder.call(...acquire, 'holder', 'SESSION')).toBeTypeOf('number');
    const granted = rival.call(...acquire, 'rival', 'EX', '600', 'BLOCK', 60_000);
    await faulty.inject(fault, member);
    expect(await granted).toBeTypeOf('number');
    // After a stall of this process, both sockets are read in one iteration, in any order.
    await pass(1);
    expect(holder.closed).toBe(true);
  });

  it('ends waits of 5 s, which take nothing later', async () => {
    const [member, other] = await pick(role);
    const [lock, list] = [`wait-lock-${role}`, `wait-list-${role}`];
    const redis = await redisAt(other);
    await redis.call('LOCK', 'ACQUIRE', lock, 'holder', 'EX', '600');
    const waits = [
      (await redisAt(member)).call('LOCK', 'ACQUIRE', lock, 'waiter', 'EX', '600', 'BLOCK', '5000'),
      (await redisAt(member)).call('BLPOP', list, '5'),
    ];
    await drain(member);
    await faulty.inject(fault, member);
    const ends = await within(Promise.all(waits.map((wait) => wait.catch(() => null))), 15_000);
    for (const end of ends) expect(end).toBeOneOf([null, expect.any(Error)]);
    await redis.call('LOCK', 'RELEASE', lock, 'holder');
    await redis.call('RPUSH', list, 'job');
    await faulty.heal();
    await drain(member);
    expect(await redis.call('GET', lock)).toBeNull();
    expect(await redis.call('LRANGE', list, '0', '-1')).toEqual(['job']);
  });
});

it.each(['reset', 'delay'] as const)('a Sentinel client moves during a %s', async (fault) => {
  const [leader] = await pick('leader');
  const sentinels = [leader, ...faulty.others(leader)].map((member) => ({
    host: '127.0.0.1',
    port: faulty.sentinelPort(member),
  }));
  const client = await ioredis({ sentinels, name: 'mymaster' });
  const master = faulty.cluster.members.find(
    ({ ports }) => ports.redis === client.stream.remotePort,
  );
  const sentinel = await RawClient.open(faulty.sentinelPort(master!));
  onTestFinished(() => sentinel.close());
  await faulty.inject(fault, master!);
  // The client is idle until its member has given up, so it has no write that could time out.
  await expect
    .poll(() => sentinel.call('SENTINEL', 'get-master-addr-by-name', 'mymaster'))
    .not.toContain(`${master!.ports.redis}`);
  await pass(4000);
  const write = (): Promise<string> => within(client.set('moved', fault)).catch(String);
  await expect.poll(write, { interval: 250 }).toBe('OK');
});

it('our client does not take a lagging member for a cluster that was reset', async () => {
  const [leader, lagging] = await pick('leader');
  const endpoints = [leader, lagging].map(({ ports }) => `127.0.0.1:${ports.etcd}`);
  const client = await connect({ endpoints, timeout: 60_000, grace: 0 });
  onTestFinished(() => client.close());
  await faulty.inject('delay', lagging);
  const { token } = await client.lock('before-the-move', { ttl: 600_000 });
  await faulty.inject('kill', leader);
  const [hold] = await Promise.all([
    client.lock('after-the-move', { ttl: 600_000 }),
    pass(1000).then(() => faulty.heal()),
  ]);
  expect(hold.token).toBeGreaterThan(token);
});

it.each(ROLES)('a %s applies the write of a client that closes at once', async (role) => {
  const [member] = await pick(role);
  const [redis, zooKeeper] = [await redisAt(member), await zooKeeperAt(member)];
  const key = randomUUID();
  const sessions = await Promise.all(upTo(10).map(() => zooKeeperAt(member)));
  const clients = await Promise.all(upTo(10).map(() => RawClient.open(member.ports.redis)));
  await zooKeeper.call(Op.create, body.create(`/${key}`));
  for (const client of clients) client.socket.write(encode(['INCR', key]), () => client.close());
  for (const [i, session] of sessions.entries()) {
    const { frame } = session.encode(Op.create, body.create(`/${key}/${i}`));
    session.socket.write(frame, () => session.close());
  }
  await expect.poll(() => redis.call('GET', key)).toBe('10');
  await expect.poll(() => zooKeeper.children(`/${key}`)).toHaveLength(10);
});

it.each(['kill', 'delay'] as const)(
  'callers that wait through a %s of the leader get every write once and in order',
  async (fault) => {
    const [leader] = await pick('leader');
    const key = `failover-${fault}`;
    const callers = await Promise.all(
      faulty.others(leader).map(async (member) => ({
        own: `${key}-${member.name}`,
        counter: `${key}-counter`,
        etcd: await etcdAt(member),
        redis: await redisAt(member),
        zooKeeper: await zooKeeperAt(member),
      })),
    );
    await faulty.inject(fault, leader);
    const steps = upTo(20);
    await Promise.all(
      callers.map(async ({ own, counter, etcd, redis, zooKeeper }) => {
        const pushes = redis.pipeline(steps.map((i) => ['RPUSH', own, String(i)]));
        const writes = [redis.call('INCR', counter), redis.call('SET', `${counter}-value`, own)];
        const changes = [
          zooKeeper.call(Op.create, body.create(`/${own}`)),
          ...steps.map((i) => zooKeeper.call(Op.setData, body.setData(`/${own}`, '', i - 1))),
        ];
        const [replies] = await Promise.all([Promise.all(changes), etcd.put(counter, own)]);
        expect(replies.filter(({ error }) => error !== 0)).toEqual([]);
        expect(await Promise.all(pushes)).toEqual(steps);
        expect(await Promise.all(writes)).toEqual([expect.any(Number), 'OK']);
      }),
    );
    await faulty.heal();
    await drain(leader);
    const version = 2;
    for (const { counter, etcd, redis } of callers) {
      expect(await redis.call('GET', counter)).toBe(`${version}`);
      expect((await etcd.range({ key: Buffer.from(counter) })).kvs).toMatchObject([{ version }]);
    }
  },
);

it.each([
  'LOCK RELEASE KEY A',
  'LOCK FORCE KEY',
  'SET KEY A XX PX 1 FENCE',
  'MULTI\r\nLOCK FORCE KEY\r\nEXEC',
])('the strict rule runs %j after a freeze only for a connected client', async (request) => {
  await setRule('strict');
  const [member] = await pick('follower');
  const key = `frozen-${request.length}`;
  const [live, gone] = [await redisAt(member), await RawClient.open(member.ports.redis)];
  await live.call('LOCK', 'ACQUIRE', key, 'A', 'EX', '600');
  await faulty.inject('freeze', member);
  gone.socket.end(`${request.replace('KEY', key)}\r\n`);
  const waiting = live.call('INCR', `${key}-count`);
  await pass(LIMIT_MS);
  await faulty.heal();
  expect(await waiting).toBe(1);
  await drain(member);
  gone.close();
  expect(await live.call('PTTL', key)).toBeGreaterThan(60_000);
  await setRule('holds');
});

it('a member gives back what its waiters got while it was cut off, and ends a Lock', async () => {
  const [member, other] = await pick('follower');
  const [redis, holder, rival] = [await redisAt(other), await etcdAt(other), await etcdAt(member)];
  const name = Buffer.from('given-back');
  await holder.call(LOCK.lock, { name, lease: await holder.grant(600) });
  const lock = rival.call(LOCK.lock, { name, lease: await rival.grant(600) }, 60_000).catch(String);
  await expect.poll(async () => (await rival.prefix(`${name}/`)).kvs).toHaveLength(2);
  const waits = [
    (await redisAt(member)).call('BRPOP', 'given-back', '0'),
    (await redisAt(member)).call('BRPOPLPUSH', 'given-back', 'in-progress', '0'),
  ];
  await untilBlocked(member, 2);
  await faulty.inject('delay', member);
  await redis.call('RPUSH', 'given-back', 'job', 'job');
  expect(await Promise.all(waits)).toEqual([expect.any(Error), expect.any(Error)]);
  expect(await lock).toContain('no leader');
  await faulty.heal();
  await drain(member);
  expect(await redis.call('LRANGE', 'given-back', '0', '-1')).toEqual(['job', 'job']);
  expect(await redis.call('EXISTS', 'in-progress')).toBe(0);
  expect((await holder.prefix(`${name}/`)).kvs).toHaveLength(1);
});

it('a waiter that lost its turn during a short cut is served afterwards', async () => {
  const [member, other] = await pick('follower');
  const redis = await redisAt(other);
  const job = (await redisAt(member)).call('BRPOP', 'passed-over', '60');
  await untilBlocked(member, 1);
  await faulty.inject('reset', member);
  await redis.call('SET', 'noticed', '');
  await redis.call('RPUSH', 'passed-over', 'job');
  expect(await redis.call('LLEN', 'passed-over')).toBe(1);
  await faulty.heal();
  expect(await job).toEqual(['passed-over', 'job']);
});
