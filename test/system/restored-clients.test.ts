// @module-tag release

import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { connect } from '../../packages/client/src/index.ts';
import { operatorAt } from '../support/bridge-operator.ts';
import { Cluster, MAIN, type Member } from '../support/cluster.ts';
import { Etcd } from '../support/etcd.ts';
import { freePort } from '../support/ports.ts';
import { previousBuild, RELEASES } from '../support/previous-build.ts';
import { Redis } from '../support/redis.ts';
import { savePoint } from '../support/restore.ts';
import { until } from '../support/until.ts';
import { body, Op, ZooKeeper } from '../support/zookeeper.ts';

const PATIENCE = { timeout: 30_000 };
const EPHEMERAL = 1;

/** Opens or resumes a session, and disconnects after it has created the ephemeral node `path`. */
async function holding(at: Member, path: string, former?: ZooKeeper): Promise<ZooKeeper> {
  const session = await ZooKeeper.attach(at.ports.zookeeper, 120_000, former);
  expect((await session.call(Op.create, body.create(path, '', EPHEMERAL))).error).toBe(0);
  session.close();
  return session;
}

async function resume(at: Member, former: ZooKeeper): Promise<'expired' | 'resumed'> {
  const session = await ZooKeeper.attach(at.ports.zookeeper, 120_000, former);
  session.close();
  return session.timeoutMs === 0 ? 'expired' : 'resumed';
}

async function addedTo(cluster: Cluster): Promise<Member> {
  await cluster.allHealthy();
  const later = await cluster.newcomer();
  const add = {
    action: 'add',
    learner: false,
    name: later.name,
    peerAddress: `127.0.0.1:${later.peerPort}`,
  };
  expect(await operatorAt(cluster.members[0]!).ask('/members', add)).toMatchObject({ status: 200 });
  cluster.admit(later);
  later.main = MAIN;
  later.start();
  await until(() => later.healthy(), 120_000);
  return later;
}

describe.each(['restore', 'recover'] as const)('after a %s that undid their locks', (way) => {
  const closers: (() => unknown)[] = [];
  let had: Awaited<ReturnType<typeof liveThrough>>;

  async function liveThrough() {
    const address = `127.0.0.1:${await freePort()}`;
    const cluster = await Cluster.start(1, ['--listen-consul', address]);
    closers.push(() => cluster.stop());
    const member = cluster.members[0]!;
    const consul = (method: string, path: string, json?: object): Promise<Response> =>
      fetch(`http://${address}/v1/${path}`, { method, body: JSON.stringify(json) });
    const consulSession = async (json: object): Promise<string> =>
      ((await (await consul('PUT', 'session/create', json)).json()) as { ID: string }).ID;
    const etcd = new Etcd(member.ports.etcd);
    const client = await connect({ endpoints: `127.0.0.1:${member.ports.etcd}`, grace: 0 });
    closers.unshift(
      () => etcd.close(),
      () => client.close(),
    );

    const lease = await etcd.grant(600);
    const saved = (await etcd.put('config/a', 'saved', undefined, lease)).header!.revision;
    const [session, endless] = [await consulSession({ TTL: '600s' }), await consulSession({})];
    const [early, opened] = [await holding(member, '/early'), await holding(member, '/opened')];
    const goBack = await savePoint(cluster, way);

    const late = await holding(member, '/late', opened);
    await etcd.ready(60_000);
    const undone = (await etcd.put('config/a', 'undone', undefined, lease)).header!.revision;
    await consul('PUT', `kv/lock?acquire=${session}`);
    const index = (await consul('GET', 'kv/lock')).headers.get('x-consul-index');
    const redis = await Redis.open(member.ports.redis);
    expect(await redis.call('LOCK', 'ACQUIRE', 'lock', 'me', 'EX', 600)).toBeGreaterThan(undone);
    redis.close();
    const hold = await client.lock('job', { ttl: 600_000 });
    const config = await client.config('config/', (keys) => String(keys.get('a')));
    await goBack();
    await etcd.ready(60_000);
    const ofConsul = { consul, consulSession, session, endless, index };
    return { member, etcd, lease, saved, undone, early, late, hold, config, ...ofConsul };
  }

  beforeAll(async () => {
    had = await liveThrough();
  });
  afterAll(async () => {
    for (const close of closers) await close();
  });

  it('a ZooKeeper session is expired with its nodes, unless it saw nothing undone', async () => {
    const { member, early, late } = had;
    expect([await resume(member, early), await resume(member, late)]).toEqual([
      'resumed',
      'expired',
    ]);
    const reader = await ZooKeeper.attach(member.ports.zookeeper);
    expect((await reader.children('/')).sort()).toEqual(['early', 'zookeeper']);
    reader.close();
  });

  it('an etcd lease keeps its keys and its time, but only a new one is renewed', async () => {
    const { etcd, lease } = had;
    expect((await etcd.keepAlive(lease)).TTL).toBe(0);
    expect((await etcd.timeToLive(lease)).TTL).toBeGreaterThan(0);
    expect((await etcd.prefix('config/')).kvs).toMatchObject([{ lease }]);
    expect((await etcd.keepAlive(await etcd.grant(600))).TTL).toBe(600);
  });

  it('an undone etcd revision is compacted, for a watch and for a read', async () => {
    const { etcd, saved, undone } = had;
    const key = Buffer.from('watched');
    const watch = etcd.watch({ key, startRevision: undone + 1 });
    await expect.poll(() => watch.canceled?.compactRevision, PATIENCE).toBeGreaterThan(undone);
    await expect(etcd.range({ key, revision: undone })).rejects.toThrow('compacted');
    await etcd.put('watched', 'new');
    const starts = [watch.canceled!.compactRevision, ...(way === 'recover' ? [saved] : [])];
    for (const startRevision of starts) {
      const resumed = etcd.watch({ key, startRevision });
      await expect.poll(() => resumed.events, PATIENCE).toBe(1);
    }
  });

  it('a Consul query ends at once, and a session with a TTL is not renewed', async () => {
    const { consul, consulSession, session, endless, index } = had;
    expect((await consul('GET', `kv/lock?index=${index}&wait=10m`)).status).toBe(404);
    const ids = [session, endless, await consulSession({ TTL: '600s' })];
    const renewals = await Promise.all(ids.map((id) => consul('PUT', `session/renew/${id}`)));
    expect(renewals.map(({ status }) => status)).toEqual([404, 200, 200]);
  });

  it('a Redis holder cannot extend its lock', async () => {
    const redis = await Redis.open(had.member.ports.redis);
    expect(await redis.call('LOCK', 'EXTEND', 'lock', 'me', 'EX', 600)).toBe(0);
    redis.close();
  });

  it('@lockstep/client ends its hold, and reads its configuration again', async () => {
    await expect.poll(() => had.hold.signal.reason?.reason, PATIENCE).toBe('removed');
    await expect.poll(() => had.config.value, PATIENCE).toBe('saved');
  });
});

it('expires sessions across several restores, after a restart and at a later member', async () => {
  const cluster = await Cluster.start(1);
  onTestFinished(() => cluster.stop());
  const member = cluster.members[0]!;
  const [a, b, c] = await Promise.all(['/a', '/b', '/c'].map((path) => holding(member, path)));
  const restoreFirst = await savePoint(cluster, 'restore');
  const sawSource = await holding(member, '/source', a);
  await restoreFirst();
  const sawSibling = await holding(member, '/sibling', b);
  await restoreFirst();
  const sawKept = await holding(member, '/kept', c);
  const restoreSecond = await savePoint(cluster, 'restore');
  await restoreSecond();

  await member.stop();
  member.start();
  await cluster.allHealthy();
  expect(await resume(member, sawSource)).toBe('expired');
  const later = await addedTo(cluster);
  expect(await resume(later, sawSibling)).toBe('expired');
  expect(await resume(later, sawKept)).toBe('resumed');
});

const OLD = previousBuild(RELEASES[3]).main;

it.runIf(OLD)('0.4.0 runs on a restored directory, and keeps what was undone', async () => {
  const cluster = await Cluster.start(1, [], { main: OLD! });
  onTestFinished(() => cluster.stop());
  const member = cluster.members[0]!;
  const [a, b, c] = await Promise.all(['/a', '/b', '/c'].map((path) => holding(member, path)));
  const restore = await savePoint(cluster, 'restore');
  const sawUndone = await holding(member, '/undone', a);
  const sawItToo = await holding(member, '/undone-too', c);
  await restore();
  const sawKept = await holding(member, '/kept', b);
  await member.stop('SIGTERM');
  member.main = MAIN;
  member.start();
  expect(await resume(member, sawUndone)).toBe('expired');
  expect(await resume(member, sawKept)).toBe('resumed');
  expect(await resume(await addedTo(cluster), sawItToo)).toBe('expired');
});
