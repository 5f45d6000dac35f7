import { describe, expect, it, onTestFinished } from 'vitest';
import { LockStreamClient } from '../../../test/support/lock-stream.ts';
import type { Redis } from '../../../test/support/redis.ts';
import { body, Op, ZooKeeper } from '../../../test/support/zookeeper.ts';
import { operatedMember } from './operated-member.ts';

type Member = Awaited<ReturnType<typeof operatedMember>>;

const EPHEMERAL_SEQUENTIAL = 3;

async function named({ connect }: Member, name: string): Promise<Redis> {
  const redis = await connect();
  await redis.call('CLIENT', 'SETNAME', name);
  return redis;
}

const detail = ({ get }: Member, protocol: string, name: string) =>
  get(`lock?${new URLSearchParams({ protocol, name })}`);

describe('holders and waiters', () => {
  it.each(['plain', 'job'])(
    'of the Redis lock %s keep their client when it is passed on',
    async (name) => {
      const member = await operatedMember();
      const protocol = name === 'job' ? 'bridge' : 'redis';
      const [first, second] = [await named(member, 'first'), await named(member, 'second')];
      await first.call('LOCK', 'ACQUIRE', name, 'a', 'EX', 3600);
      const granted = second.call('LOCK', 'ACQUIRE', name, 'b', 'EX', 3600, 'BLOCK', 0);
      await expect
        .poll(() => detail(member, protocol, name))
        .toMatchObject({
          holders: [{ client: { name: 'first', host: '127.0.0.1', member: 'n1' } }],
          queue: [{ client: { name: 'second' } }],
        });
      await first.call('LOCK', 'RELEASE', name, 'a');
      await granted;
      member.pass(11_000);
      expect((await detail(member, protocol, name)).holders).toMatchObject([
        { client: { name: 'second' } },
      ]);
      const { clients } = await member.json('clients', '--protocol', 'redis');
      const holding = clients.filter(({ locks }) => locks > 0);
      expect(holding).toMatchObject([{ name: 'second', locks: 1 }]);
    },
  );

  it('of SET NX are still named after the connection has closed', async () => {
    const member = await operatedMember();
    const redis = await named(member, 'cron');
    await redis.call('SET', 'report', 'me', 'NX', 'EX', 3600);
    redis.close();
    await expect
      .poll(async () => (await member.run('locks')).out)
      .toMatch(/report .* 127\.0\.0\.1:\d+ via n1 \(disconnected\), user default, cron/);
    expect((await member.json('locks')).locks).toMatchObject([{ client: { name: 'cron' } }]);
  });

  it('of ZooKeeper show the data of their node as text, in every listing', async () => {
    const member = await operatedMember();
    const session = await ZooKeeper.open(member.ports.zookeeper, 3_600_000);
    onTestFinished(() => session.close());
    await session.call(Op.create, body.create('/a', ''));
    await session.call(
      Op.create,
      body.create('/a/x__lock__', 'worker-7\x1b[2J', EPHEMERAL_SEQUENTIAL),
    );
    const who = /worker-7\\u001b\[2J, 127\.0\.0\.1:\d+ via n1/;
    expect((await member.run('locks')).out).toMatch(who);
    expect((await member.run('inspect', '/a')).out).toMatch(who);
    for (const words of [['leases'], ['clients'], ['inspect', '/a']]) {
      const both = await member.run(...words, '--protocol=zookeeper', '--protocol=etcd');
      expect(both.out).toContain('zookeeper');
    }
    expect((await member.run('leases')).out).toMatch(/session .* 127\.0\.0\.1:\d+ via n1/);

    await member.contenders.redis();
    await session.call(Op.create, body.create('/job/x__lock__', 'bridged', EPHEMERAL_SEQUENTIAL));
    expect((await detail(member, 'bridge', 'job')).queue).toMatchObject([
      { identifier: 'bridged' },
    ]);

    const stream = await LockStreamClient.open(Number(member.address.split(':')[1]));
    onTestFinished(() => stream.close());
    stream.socket.send(
      JSON.stringify({ type: 'visible', locks: [{ protocol: 'zookeeper', name: '/a' }] }),
    );
    await expect
      .poll(() => stream.messages.find(({ type }) => type === 'holders'), { timeout: 60_000 })
      .toMatchObject({
        locks: [{ identifier: 'worker-7\x1b[2J', client: { protocol: 'zookeeper' } }],
      });
  });

  it.each(['etcd', 'zookeeper', 'redis', 'consul'] as const)(
    'of %s are named on a bridge',
    async (protocol) => {
      const member = await operatedMember();
      await member.contenders[protocol]();
      const { holders } = await detail(member, 'bridge', 'job');
      expect(holders).toMatchObject([{ client: { protocol, host: '127.0.0.1' } }]);
    },
  );
});

it('finds a client by its name, closes it, and records who did', async () => {
  const member = await operatedMember();
  const noisy = await named(member, 'noisy');
  const script = 'for i = 1, 2000 do redis.call("INCR", KEYS[1]) end';
  for (let i = 0; i < 20; i++) await noisy.call('EVAL', script, 1, 'n');
  const { out } = await member.run('clients', '--search', 'NOISY');
  const [, id] = /redis .* 21 .* id (\S+) via n1, user default, noisy/.exec(out)!;
  expect((await member.run('clients', 'close', id!, '--reason', 'floods')).out).toBe(
    'closed 1 connection\n',
  );
  await expect.poll(() => noisy.closed).toBe(true);
  expect(await member.redis('PING')).toBe('PONG');
  expect(member.cluster.eventsAfter(0).at(-1)!.text).toBe(
    `Audit: close clients "${id} (1 closed)" by 127.0.0.1; reason: "floods"`,
  );
  await expect(member.run('clients', 'close', id!)).rejects.toThrow('no open connection matches');
  // The command's own connection has this address too, and must get its answer.
  expect((await member.json('clients', 'close', '127.0.0.1')).closed).toBeGreaterThan(0);
});
