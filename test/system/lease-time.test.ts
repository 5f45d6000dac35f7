// @module-tag release

// Promises about time and frames, checked as a client sees them.
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { Cluster, type Member } from '../support/cluster.ts';
import { Etcd } from '../support/etcd.ts';
import { freePorts } from '../support/ports.ts';
import { Redis } from '../support/redis.ts';
import { isLong } from '../support/rounds.ts';
import { pass, until } from '../support/until.ts';
import { body, Op, ZooKeeper } from '../support/zookeeper.ts';

const TTL_MS = 4000;
const EPHEMERAL = 1;

let cluster: Cluster;
let consulPorts: number[];

beforeAll(async () => {
  consulPorts = await freePorts(3);
  const env = (name) => ({ LOCKSTEP_LISTEN_CONSUL: `127.0.0.1:${consulPorts[name.at(-1) - 1]}` });
  cluster = await Cluster.start(3, [], { env });
});
afterAll(() => cluster?.stop());

function closing(client) {
  onTestFinished(() => client.close());
  return client;
}

async function consul(member: Member, path: string, text?: string) {
  const url = `http://127.0.0.1:${consulPorts[cluster.members.indexOf(member)]}/v1/${path}`;
  const response = await fetch(url, text === undefined ? {} : { method: 'PUT', body: text });
  if (!response.ok) throw new Error(await response.text());
  return response.json();
}

const zookeeper = (op, bytes) => async (at: Member, other: Member, name: string) => {
  const holder = closing(await ZooKeeper.attach(at.ports.zookeeper, TTL_MS));
  expect((await holder.call(Op.create, body.create(`/${name}`, '', EPHEMERAL))).error).toBe(0);
  const bystander = closing(await ZooKeeper.attach(other.ports.zookeeper, 40_000));
  await bystander.call(Op.sync, body.path('/'));
  return {
    ttlMs: holder.timeoutMs,
    renew: async () => (await holder.call(op, bytes)).error === 0,
    close: () => holder.close(),
    // It is disconnected if the leader's death takes long.
    exists: async () => {
      const reader = bystander.closed
        ? closing(await ZooKeeper.attach(other.ports.zookeeper, 40_000))
        : bystander;
      return (await reader.get(`/${name}`)) !== undefined;
    },
  };
};

const redis = (acquire, renew) => async (at: Member, other: Member, name: string) => {
  const holder = closing(await Redis.open(at.ports.redis));
  const words = (line) => line.replace('NAME', name).replace('TTL', `${TTL_MS}`).split(' ');
  await holder.call(...words(acquire));
  const bystander = closing(await Redis.open(other.ports.redis));
  return {
    ttlMs: TTL_MS,
    renew: async () => (await holder.call(...words(renew))) === 1,
    close: () => holder.close(),
    exists: async () => (await bystander.call('EXISTS', name)) !== 0,
  };
};

/** Each takes a lease at one member, and watches it at another. */
const KINDS = {
  'zookeeper-reads': zookeeper(Op.exists, body.read('/')),
  'zookeeper-writes': zookeeper(Op.setData, body.setData('/', 'x')),
  'zookeeper-pings': zookeeper(Op.ping, body.none()),
  'redis-key': redis('SET NAME me NX PX TTL', 'PEXPIRE NAME TTL'),
  'redis-lock': redis('LOCK ACQUIRE NAME me PX TTL', 'LOCK EXTEND NAME me PX TTL'),
  async etcd(at: Member, other: Member) {
    const [holder, bystander] = [at, other].map(({ ports }) => closing(new Etcd(ports.etcd)));
    const lease = await holder.grant(TTL_MS / 1000);
    return {
      ttlMs: TTL_MS,
      renew: async () => (await holder.keepAlive(lease, TTL_MS)).TTL > 0,
      close: () => holder.close(),
      exists: async () => (await bystander.timeToLive(lease)).TTL >= 0,
    };
  },
  async consul(at: Member, other: Member) {
    const { ID } = await consul(at, 'session/create', '{"TTL":"10s","Checks":[],"NodeChecks":[]}');
    return {
      ttlMs: 10_000,
      renew: async () => (await consul(at, `session/renew/${ID}`, '')).length === 1,
      close() {},
      exists: async () => (await consul(other, `session/info/${ID}`)).length === 1,
    };
  },
};

/** Renews until the end begins. Returns by how much the lease ended early, or 0. */
async function earlyMs(lease, everyMs: number, ending: { hasBegun: boolean }) {
  let answeredMs: number | undefined;
  while (!ending.hasBegun) {
    const sentMs = performance.now();
    if (!(await lease.renew().catch(() => false))) break;
    answeredMs = sentMs;
    await pass(everyMs);
  }
  lease.close();
  expect(answeredMs, 'no renewal was answered').toBeDefined();
  const promisedMs = answeredMs! + lease.ttlMs;
  await pass(promisedMs - performance.now() - lease.ttlMs / 3);
  while (performance.now() < promisedMs) {
    if (!(await lease.exists().catch(() => true)))
      return Math.max(0, Math.floor(promisedMs - performance.now()));
    await pass(100);
  }
  return 0;
}

it.each([
  ['its connection closes', 'follower', undefined],
  ['its member is killed', 'follower', 'SIGKILL'],
  ['its member is stopped', 'follower', 'SIGTERM'],
  ...(isLong ? [['the leader is killed', 'leader', 'SIGKILL'] as const] : []),
  ...(isLong ? [['the leader is stopped', 'leader', 'SIGTERM'] as const] : []),
] as const)(
  'a lease lasts its full time from its last answered renewal when %s',
  async (_, role, signal) => {
    const at = await cluster[role]();
    const other = cluster.members.find((one) => one !== at)!;
    // Consul's shortest session takes long to watch.
    const kinds = Object.keys(KINDS).filter((kind) => kind !== 'consul' || isLong || !signal);
    const ending = { hasBegun: false };
    const results: Promise<unknown>[] = [];
    // The leases start one after another, so that the end meets them at different ages.
    for (const everyMs of [50, 100, 200, 400, 1300]) {
      for (const kind of kinds) {
        const name = `${kind}-${everyMs}-${role}-${signal}`;
        const lease = await KINDS[kind](at, other, name);
        results.push(earlyMs(lease, everyMs, ending).then((ms) => (ms > 0 ? [[name, ms]] : [])));
      }
      await pass(200);
    }
    await pass(1500);
    if (signal !== undefined) await at.stop(signal);
    ending.hasBegun = true;
    const early = (await Promise.all(results)).flat();
    if (signal !== undefined) at.start();
    await cluster.allHealthy();
    expect(early).toEqual([]);
  },
);

it('pipelines get one reply for each request, in order, while the leader stalls', async () => {
  const [leader, follower] = [await cluster.leader(), await cluster.follower()];
  const sessions = [];
  for (let i = 0; i < 10; i++) {
    const session = closing(await ZooKeeper.attach(follower.ports.zookeeper, 8000));
    await session.call(Op.create, body.create('/taken'));
    sessions.push(session);
  }
  const connection = closing(await Redis.open(follower.ports.redis));
  const counts = Array.from({ length: 100 }, (_, i) => i + 1);
  leader.signal('SIGSTOP');
  onTestFinished(() => leader.signal('SIGCONT'));
  const replies = connection.pipeline(counts.map(() => ['INCR', 'counter']));
  const sent = sessions.map((session) => {
    const requests = counts.map((i) =>
      session.encode(
        Op.create,
        body.create(i % 2 ? '/taken' : '/own-', 'x'.repeat(100), i % 2 ? 1 : 3),
      ),
    );
    session.write(Buffer.concat(requests.map(({ frame }) => frame)));
    return requests.map(({ xid }, i) => [xid, i % 2 ? 0 : -110]);
  });
  await pass(950);
  leader.signal('SIGCONT');
  expect(await Promise.all(replies)).toEqual(counts);
  await until(() => sessions.every((one) => one.closed || one.frames.length > 100), 60_000);
  // On a busy machine the stall can become an outage, which closes connections.
  for (const [i, { frames, closed }] of sessions.entries()) {
    const received = frames.slice(1).map(({ xid, error }) => [xid, error]);
    expect(received).toEqual(closed ? sent[i].slice(0, received.length) : sent[i]);
  }
});
