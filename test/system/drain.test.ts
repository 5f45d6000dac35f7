import { once } from 'node:events';
import { connect } from 'node:net';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Cluster, type Member } from '../support/cluster.ts';
import { Etcd } from '../support/etcd.ts';
import { Redis, RedisError } from '../support/redis.ts';
import { body, Op, ZooKeeper } from '../support/zookeeper.ts';

const IN_FLIGHT = 20;

/** Writes until the connection ends. `flowing` waits for 100 acknowledgements, and `total` counts all. */
function pump(write: (n: number) => Promise<unknown>) {
  const flowing = Promise.withResolvers<void>();
  let acknowledged = 0;
  let next = 0;
  const one = async (): Promise<void> => {
    for (;;) {
      await write(next++);
      if (++acknowledged === 100) flowing.resolve();
    }
  };
  const writers = Array.from({ length: IN_FLIGHT }, one);
  return {
    flowing: Promise.race([flowing.promise, ...writers]),
    total: Promise.allSettled(writers).then(() => acknowledged),
  };
}

describe('a leader that is told to stop', () => {
  let cluster: Cluster;
  beforeAll(async () => {
    cluster = await Cluster.start();
  });
  afterAll(() => cluster?.stop());

  it('answers through every protocol what it has taken, and takes nothing more', async () => {
    const leader: Member = await cluster.leader();
    const etcd = new Etcd(leader.ports.etcd);
    const redis = await Redis.open(leader.ports.redis);
    const zookeeper = await ZooKeeper.open(leader.ports.zookeeper, 20_000);
    await zookeeper.call(Op.create, body.create('/drained', ''));
    const pumps = [
      pump((n) => etcd.put(`drained/${n}`, 'x')),
      pump(async () => {
        const reply = await redis.call('INCR', 'drained');
        if (reply instanceof RedisError) throw reply;
      }),
      pump(async (n) => {
        const { error } = await zookeeper.call(Op.create, body.create(`/drained/${n}`, ''));
        if (error !== 0) throw new Error(`create: ${error}`);
      }),
    ] as const;
    await Promise.all(pumps.map(({ flowing }) => flowing));
    const stopped = performance.now();
    await leader.stop('SIGTERM');
    // Adapters that take longer are closed on what is still under way.
    const isCut = performance.now() - stopped > 1000;
    const unanswered = isCut ? IN_FLIGHT : 0;
    const expectDone = (done: number, acknowledged = NaN): void => {
      expect(done).toBeGreaterThanOrEqual(acknowledged);
      expect(done).toBeLessThanOrEqual(acknowledged + unanswered);
    };
    const [puts, increments, creates] = await Promise.all(pumps.map(({ total }) => total));

    const [other] = cluster.members.filter((member) => member !== leader);
    if (other === undefined) throw new Error('no member left');
    const reader = new Etcd(other.ports.etcd);
    expectDone((await reader.prefix('drained/')).kvs.length, puts);
    const redisReader = await Redis.open(other.ports.redis);
    expectDone(Number(await redisReader.call('GET', 'drained')), increments);
    const session = await ZooKeeper.attach(other.ports.zookeeper, 20_000, zookeeper);
    expect(session.sessionId).toBe(zookeeper.sessionId);
    await session.call(Op.sync, body.path('/drained'));
    expectDone((await session.children('/drained')).length, creates);
    for (const client of [etcd, redis, zookeeper, reader, redisReader, session]) client.close();
  });
});

// A connection in redis-py's pool is not read until its next use.
it('a member stops cleanly although idle clients never close their side', async ({
  onTestFinished,
}) => {
  const cluster = await Cluster.start(1);
  onTestFinished(() => cluster.stop());
  const member = cluster.members[0]!;
  const greetings = {
    redis: 'PING\r\n',
    zookeeper: 'srvr',
    etcd: 'GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n',
  };
  for (const protocol of ['redis', 'etcd', 'zookeeper'] as const) {
    const socket = connect({
      host: '127.0.0.1',
      port: member.ports[protocol],
      allowHalfOpen: true,
    });
    onTestFinished(() => void socket.destroy());
    socket.on('error', () => undefined).write(greetings[protocol]);
    await once(socket, 'data');
  }
  await member.stop('SIGTERM');
  expect(member.exitCode, member.output).toBe(0);
});
