// @module-tag release

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Cluster, type Member } from '../support/cluster.ts';
import { Etcd } from '../support/etcd.ts';
import { Redis, RedisError } from '../support/redis.ts';
import { isLong } from '../support/rounds.ts';
import { pass } from '../support/until.ts';
import { body, Op, ZooKeeper } from '../support/zookeeper.ts';

const within = <T>(promise: Promise<T>, ms: number): Promise<T | 'no answer'> =>
  Promise.race([
    promise,
    new Promise<'no answer'>((resolve) => setTimeout(() => resolve('no answer'), ms)),
  ]);

/** A connection to each protocol of a member, all after the same three locks. */
async function contender({ name, ports }: Member) {
  const etcd = new Etcd(ports.etcd);
  await etcd.ready(60_000);
  const redis = await Redis.open(ports.redis);
  // Apart, since a connection's commands wait for each other.
  const reader = await Redis.open(ports.redis);
  const zookeeper = await ZooKeeper.attach(ports.zookeeper, 40_000);
  return {
    /** Whether each protocol grants its lock. */
    acquire: (): Promise<boolean>[] => [
      etcd.guardedPut('lock', 0, 'lock', name).then(({ succeeded }) => succeeded),
      redis.call('SET', 'lock', name, 'NX', 'PX', 600_000).then((reply) => reply === 'OK'),
      zookeeper.call(Op.create, body.create('/lock', name)).then(({ error }) => error === 0),
    ],
    /** Who holds it, by the protocols whose reads are linearizable. */
    holders: (): Promise<unknown>[] => [
      etcd.range({ key: Buffer.from('lock') }).then(({ kvs }) => kvs[0]?.value.toString()),
      reader
        .call('GET', 'lock')
        .then((reply) => (reply instanceof RedisError ? Promise.reject(reply) : reply)),
    ],
    close(): void {
      for (const client of [etcd, redis, reader, zookeeper]) client.close();
    },
  };
}

/** The answers that come in time; to refuse, to hang up or to stay silent is none. */
async function answersTo(requests: readonly Promise<unknown>[]): Promise<unknown[]> {
  const outcomes = requests.map((request) => within(request, 10_000).catch(() => 'no answer'));
  return (await Promise.all(outcomes)).filter((outcome) => outcome !== 'no answer');
}

// Both stories mostly let time pass, each with a cluster of its own.
describe.concurrent('a paused leader', () => {
  let cluster: Cluster;
  beforeAll(async () => {
    cluster = await Cluster.start();
  });
  afterAll(() => cluster?.stop());

  it('leaves a gapless prefix of a session that went elsewhere, and grants nothing', async () => {
    const old = await cluster.leader();
    const [first, second] = cluster.members.filter((member) => member !== old);
    if (first === undefined || second === undefined) throw new Error('no followers');
    const late = await contender(old);
    const client = await ZooKeeper.open(first.ports.zookeeper, 40_000);
    expect((await client.call(Op.create, body.create('/numbered', ''))).error).toBe(0);

    const requests = Array.from({ length: 1000 }, (_, i) =>
      client.encode(Op.create, body.create(`/numbered/${String(i).padStart(4, '0')}`, '')),
    );
    const half = client.reply(requests[250]?.xid ?? 0).catch(() => undefined);
    client.write(Buffer.concat(requests.slice(0, 500).map(({ frame }) => frame)));
    // Only a busy machine may make the member hang up earlier.
    const reply = await half;
    if (isLong || reply !== undefined) expect(reply?.error).toBe(0);
    client.write(Buffer.concat(requests.slice(500).map(({ frame }) => frame)));
    old.signal('SIGSTOP');
    client.close();
    const moved = await ZooKeeper.attach(second.ports.zookeeper, 40_000, client);
    expect(moved.sessionId).toBe(client.sessionId);
    await moved.call(Op.sync, body.path('/numbered'));
    const before = (await moved.children('/numbered')).sort();
    const prefix = before.map((_, i) => String(i).padStart(4, '0'));
    expect(before).toEqual(prefix);
    const acknowledged = client.frames.filter(
      ({ xid, error }) => xid >= requests[0]!.xid && error === 0,
    );
    expect(before.length).toBeGreaterThanOrEqual(acknowledged.length);

    // The old leader wakes up to these requests believing that it leads and that the locks are free.
    const holder = await contender(second);
    expect(await Promise.all(holder.acquire())).toEqual([true, true, true]);
    const [reads, grants] = [answersTo(late.holders()), answersTo(late.acquire())];
    expect(await Promise.all(holder.holders())).toEqual([second.name, second.name]);
    old.signal('SIGCONT');
    await pass(10_000);
    expect(await grants).not.toContain(true);
    for (const seen of await reads) expect(seen).toBe(second.name);
    expect(await Promise.all(holder.holders())).toEqual([second.name, second.name]);
    const later = await ZooKeeper.attach(second.ports.zookeeper, 40_000, moved);
    await later.call(Op.sync, body.path('/numbered'));
    expect((await later.children('/numbered')).sort()).toEqual(before);
    expect((await later.get('/lock'))?.data).toBe(second.name);
    for (const each of [late, holder, moved, later]) each.close();
    await cluster.allHealthy();
  });
});

describe.concurrent('two of three members are stopped', () => {
  let cluster: Cluster;
  beforeAll(async () => {
    cluster = await Cluster.start();
  });
  afterAll(() => cluster?.stop());

  it('no protocol grants or acknowledges, a serializable read answers, and all do when they are back', async () => {
    const [alone, ...others] = cluster.members as [Member, Member, Member];
    const etcd = new Etcd(alone.ports.etcd);
    await etcd.put('before', 'kept');
    const redis = await Redis.open(alone.ports.redis);
    await redis.call('SET', 'before', 'kept');
    const zookeeper = await ZooKeeper.open(alone.ports.zookeeper, 30_000);
    for (const other of others) other.signal('SIGSTOP');

    const put = within(
      etcd.put('during', 'x', 4000).catch(() => 'refused' as const),
      6000,
    );
    const lock = within(
      redis.call('SET', 'lock', 'me', 'NX', 'PX', 60_000, 'FENCE').catch(() => 'closed'),
      6000,
    );
    const node = within(
      zookeeper.call(Op.create, body.create('/during', '')).catch(() => 'closed' as const),
      6000,
    );
    const read = within(
      etcd.range({ key: Buffer.from('before') }, 4000).catch(() => 'refused' as const),
      6000,
    );
    expect(['refused', 'no answer']).toContain(await put);
    const answer = await lock;
    if (!(answer instanceof RedisError)) expect(['closed', 'no answer']).toContain(answer);
    expect(['closed', 'no answer']).toContain(await node);
    expect(['refused', 'no answer']).toContain(await read);
    const local = await etcd.range({ key: Buffer.from('before'), serializable: true });
    expect(local.kvs[0]?.value.toString()).toBe('kept');

    for (const other of others) other.signal('SIGCONT');
    await cluster.allHealthy();
    expect((await etcd.put('after', 'x')).header?.revision).toBeGreaterThan(0);
    const again = await Redis.open(alone.ports.redis);
    expect(await again.call('GET', 'before')).toBe('kept');
    expect(await again.call('SET', 'after', 'x')).toBe('OK');
    const session = await ZooKeeper.attach(alone.ports.zookeeper);
    expect((await session.call(Op.create, body.create('/after', ''))).error).toBe(0);
    etcd.close();
    redis.close();
    again.close();
    zookeeper.close();
    session.close();
  });
});
