// @module-tag release

import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { expect, it, onTestFinished } from 'vitest';
import { connect } from '../../../packages/client/src/index.ts';
import { MAIN } from '../../../test/support/cluster.ts';
import { until } from '../../../test/support/until.ts';
import { body, Op, ZooKeeper } from '../../../test/support/zookeeper.ts';
import { operatedMember } from './operated-member.ts';

const HOUR = 3_600_000;
const REDISSON = `if redis.call('exists', KEYS[1]) == 1 then return redis.call('pttl', KEYS[1]) end
  redis.call('hincrby', KEYS[1], ARGV[2], 1) redis.call('pexpire', KEYS[1], ARGV[1])`;

/** Returns once the worker holds the lock or waits for it. */
type Take = (name: string) => Promise<unknown>;

async function stage() {
  const member = await operatedMember();
  const polls: (() => Promise<unknown>)[] = [];
  const poll = async (attempt: () => Promise<unknown>) => (await attempt()) || polls.push(attempt);
  async function arrived(protocol: string, name: string, request: () => Promise<unknown>) {
    const count = () =>
      member
        .get(`lock?protocol=${protocol}&name=${name}`)
        .then((one) => one.holders.length + one.waiters);
    const before = await count();
    request().catch(() => {});
    await until(async () => (await count()) > before, 60_000);
  }
  /** Each makes a worker with a connection of its own. */
  const workers = {
    async client(): Promise<Take> {
      const client = await connect({ endpoints: `127.0.0.1:${member.ports.etcd}`, grace: 0 });
      onTestFinished(() => client.close());
      return (name) => arrived('etcd', name, () => client.lock(name, { ttl: HOUR }));
    },
    async zookeeper(data = '10.0.0.1', stem = 'x-lock-'): Promise<Take> {
      const client = await ZooKeeper.open(member.ports.zookeeper, HOUR);
      onTestFinished(() => client.close());
      return async (name) => {
        await client.call(Op.create, body.create(`/${name}`, ''));
        await client.call(Op.create, body.create(`/${name}/${stem}`, data, 3));
      };
    },
    async lock(owner?: string): Promise<Take> {
      const client = await member.connect();
      return (name) =>
        arrived(name === 'job' ? 'bridge' : 'redis', name, () =>
          client.call('LOCK', 'ACQUIRE', name, owner ?? randomUUID(), 'PX', HOUR, 'BLOCK', 0),
        );
    },
    /** Its command reads the name of a second lock, and runs `lockstep lock` again. */
    async command(): Promise<Take> {
      const lock = `"$0" "$1" lock --redis 127.0.0.1:${member.ports.redis} --ttl 1h`;
      const script = `exec ${lock} "$2" -- sh -c 'read name; exec ${lock} $name' "$0" "$1"`;
      let input: NodeJS.WritableStream | undefined;
      return (name) =>
        arrived('redis', name, async () => {
          if (input !== undefined) return input.write(`${name}\n`);
          const child = spawn('sh', ['-c', script, process.execPath, MAIN, name]);
          const exited = once(child, 'exit');
          input = child.stdin;
          onTestFinished(async () => void (child.kill() && (await exited)));
        });
    },
    async setNx(): Promise<Take> {
      const client = await member.connect();
      return (name, owner = randomUUID()) =>
        poll(() => client.call('SET', name, owner, 'NX', 'PX', HOUR));
    },
    async redisson(): Promise<Take> {
      const [client, owner] = [await member.connect(), `${randomUUID()}:1`];
      return async (name) =>
        (await member.redis('EVAL', REDISSON, 1, name, HOUR, owner)) &&
        client.call('SUBSCRIBE', `redisson_lock__channel:{${name}}`);
    },
    async consul(): Promise<Take> {
      const id = await member.session();
      return (name) =>
        poll(async () =>
          (await member.consul(`PUT kv/${name}?acquire=${id}`)).text.includes('true'),
        );
    },
  };
  /** All of these share one connection. */
  async function etcdKey(name: string, value: string): Promise<bigint> {
    const lease = await member.etcd.grant(3600);
    await member.etcd.put(`${name}/${lease.toString(16)}`, value, undefined, lease);
    return lease;
  }
  /** The alarm's reason after that many seconds. The requests let a sample finish. */
  async function after(seconds: number): Promise<string | undefined> {
    for (let left = seconds; left > 0; left -= 2) {
      for (const attempt of polls) await attempt();
      member.pass(2000);
      for (let i = 0; i < 8; i++) await member.redis('PING');
    }
    return member.cluster.view().alarms.find(({ id }) => id === 'deadlock')?.reason;
  }
  return { ...member, workers, etcdKey, after };
}

async function crosswise(one: Take, two: Take, [a, b] = ['a', 'b']): Promise<void> {
  await one(a);
  await two(b);
  await one(b);
  await two(a);
}

it.each(['client', 'zookeeper', 'lock', 'command', 'setNx', 'redisson', 'consul'] as const)(
  'reports two workers that take two locks in opposite orders: %s',
  async (kind) => {
    const { workers, after } = await stage();
    await crosswise(await workers[kind](), await workers[kind]());
    expect(await after(26)).toBeUndefined();
    expect(await after(16)).toMatch(/^Probable deadlock: .* waits for .*; .* waits for /);
  },
);

it('follows names across protocols and a bridge, and leaves the locks to the operator', async () => {
  const { workers, etcdKey, after, run, get } = await stage();
  await etcdKey('a', 'w1');
  await (await workers.zookeeper('w2'))('b');
  await (await workers.lock('w3'))('job');
  await etcdKey('a', 'bystander');
  await (await workers.zookeeper('w1'))('b');
  await etcdKey('job', 'w2');
  await etcdKey('a', 'w3');
  const { revision } = await get('locks');
  await after(42);
  const { out, code } = await run('doctor');
  expect(out).toMatch(/'w3' at \S+ holds the bridge lock 'job' and waits for the etcd lock 'a'/);
  expect(out).not.toMatch(/bystander|w1/);
  expect(code).not.toBe(0);
  expect((await run('inspect', '/b')).out).toContain(
    "The holder w2 waits for the bridge lock 'job'",
  );
  expect((await get('locks')).revision).toBe(revision);
  await run('unlock', 'a', '--force');
  expect(await after(10)).toBeUndefined();
});

it('does not take workers on one host or connection for one, nor standbys for blocked', async () => {
  const { workers, etcdKey, after } = await stage();
  for (const name of 'abba') await (await workers.zookeeper())(name);
  for (const name of 'cddc') await etcdKey(name, '');
  for (const name of 'effe') await etcdKey(name, 'host:1');
  for (const [at, name] of [...'ghhg'].entries()) await etcdKey(name, `task-${at}`);
  await crosswise(await workers.zookeeper('p', 'latch-'), await workers.zookeeper('q', 'latch-'), [
    'i',
    'j',
  ]);
  for (const [name, who] of ['kp', 'kq', 'lq', 'lp']) await etcdKey(name, who);
  expect(await after(42)).toBeUndefined();
});

it('spares a semaphore until all its holders are blocked', async () => {
  const { etcdKey, after } = await stage();
  await etcdKey('a', 'w1');
  for (const who of ['w2', 'w3', 'w1']) await etcdKey('s', `semaphore/2 ${who}`);
  await etcdKey('a', 'w2');
  expect(await after(42)).toBeUndefined();
  await etcdKey('a', 'w3');
  expect(await after(42)).toContain("lock 's'");
});

it('spares a queue that keeps moving', async () => {
  const { etcd, etcdKey, after } = await stage();
  const tasks = [];
  for (let i = 0; i < 4; i++) tasks.push(await etcdKey('a', 'w1'));
  for (const [name, who] of [
    ['b', 'w2'],
    ['b', 'w1'],
    ['a', 'w2'],
  ])
    await etcdKey(name, who);
  for (const lease of tasks) {
    expect(await after(20)).toBeUndefined();
    await etcd.revoke(lease);
  }
});

it('lists a client while it polls, and not one that tried once', async () => {
  const { redis, get, after, run } = await stage();
  for (const owner of ['holder', 'once', 'poller', 'poller'])
    await redis('SET', 'a', owner, 'NX', 'PX', HOUR);
  const unqueued = async () => (await get('lock?protocol=redis&name=a')).unqueued;
  expect(await unqueued()).toMatchObject([{ owner: 'poller', client: { host: '127.0.0.1' } }]);
  expect((await run('locks')).out).toMatch(/waits.*poller/);
  await after(6);
  expect(await unqueued()).toBeUndefined();
  for (const owner of 'xyz') await redis('SET', 'a', owner, 'NX', 'PX', HOUR);
  expect(await unqueued()).toMatchObject([{ owner: '' }]);
});
