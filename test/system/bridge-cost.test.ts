// What a hand-over of a bridged lock costs, in commits and in woken clients.
import { afterAll, beforeAll, expect, it } from 'vitest';
import { Cluster } from '../support/cluster.ts';
import { Etcd } from '../support/etcd.ts';
import { Redis } from '../support/redis.ts';
import { rounds } from '../support/rounds.ts';
import { until } from '../support/until.ts';
import { BodyReader, body, Op, ZooKeeper } from '../support/zookeeper.ts';

const EPHEMERAL_SEQUENTIAL = 3;
const [NEWEST_FIRST, BY_CREATION, NO_PUTS] = [2, 2, 0];
const LONG = 600_000;

let cluster: Cluster;
let etcd: Etcd;
let redis: Redis;
let zookeeper: ZooKeeper;
let serial = 0;
const opened: { close(): void }[] = [];
const nodeWatches = new Map<string, () => void>();
const ports = () => cluster.members[0]!.ports;
const kept = (client) => {
  opened.push(client);
  return client;
};

async function post(path, change) {
  const headers = { 'content-type': 'application/json' };
  const init = { method: 'POST', headers, body: JSON.stringify(change) };
  return (await fetch(`http://127.0.0.1:${ports().admin}${path}`, init)).ok;
}

beforeAll(async () => {
  cluster = await Cluster.start(1);
  etcd = kept(new Etcd(ports().etcd));
  redis = kept(await Redis.open(ports().redis));
  zookeeper = kept(await ZooKeeper.open(ports().zookeeper, 40_000));
  zookeeper.onEvent = (event) => {
    const reader = new BodyReader(event.body);
    reader.skip(8);
    nodeWatches.get(reader.text())!();
  };
  await until(() => post('/api/bridges', { action: 'add', name: 'bridged-*' }), 60_000);
  await post('/options', { name: 'bridge-turn-ms', value: LONG });
});
afterAll(async () => {
  for (const client of opened) client.close();
  await cluster?.stop();
});

/** Each recipe joins the queue. A waiter calls `wake` for every message that it gets. */
const QUEUEING = {
  async etcd(name, wake) {
    const lease = await etcd.grant(600);
    const key = `${name}/${lease.toString(16)}`;
    const { header } = await etcd.put(key, '', undefined, lease);
    const token = Number(header!.revision);
    const queue = { key: Buffer.from(`${name}/`), rangeEnd: Buffer.from(`${name}0`) };
    const newest = { sortOrder: NEWEST_FIRST, sortTarget: BY_CREATION, limit: 1 };
    const ahead = async () =>
      (await etcd.range({ ...queue, ...newest, maxCreateRevision: token - 1 })).kvs[0];
    const before = await ahead();
    if (before !== undefined) {
      const watch = kept(etcd.watch({ key: before.key, startRevision: token, filters: [NO_PUTS] }));
      await new Promise((created) => (watch.onResponse = created));
      watch.onResponse = wake;
    }
    return { holds: async () => (await ahead()) === undefined, release: () => etcd.delete(key) };
  },

  async zookeeper(name, wake) {
    await zookeeper.call(Op.create, body.create(`/${name}`, ''));
    const request = body.create(`/${name}/a__lock__`, '', EPHEMERAL_SEQUENTIAL);
    const path = new BodyReader((await zookeeper.call(Op.create, request)).body).text();
    const ahead = async () =>
      (await zookeeper.children(`/${name}`))
        .filter((child) => child.slice(-10) < path.slice(-10))
        .sort((a, b) => Number(b.slice(-10)) - Number(a.slice(-10)))[0];
    const before = await ahead();
    if (before !== undefined) {
      nodeWatches.set(`/${name}/${before}`, wake);
      await zookeeper.call(Op.getData, body.read(`/${name}/${before}`, true));
    }
    const release = () => zookeeper.call(Op.delete, body.delete(path));
    return { holds: async () => (await ahead()) === undefined, release };
  },

  async 'LOCK ACQUIRE'(name, wake) {
    const client = kept(await Redis.open(ports().redis));
    const owner = `owner-${serial++}`;
    let token = 0;
    client.call('LOCK', 'ACQUIRE', name, owner, 'PX', LONG, 'BLOCK', 0).then((reply) => {
      token = reply;
      wake();
    }, wake);
    const isQueued = async () => String(await redis.call('LOCK', 'QUEUE', name)).includes(owner);
    await expect
      .poll(async () => token || isQueued(), { timeout: 30_000, interval: 1 })
      .toBeTruthy();
    const release = () => redis.call('LOCK', 'RELEASE', name, owner);
    return { holds: async () => token > 0, release };
  },
};

const RECIPES = {
  ...QUEUEING,
  /** It polls, so it needs no message. */
  async 'SET NX'(name, wake) {
    const owner = `poller-${serial++}`;
    const holds = async () => (await redis.call('SET', name, owner, 'NX', 'PX', LONG)) !== null;
    if (!(await holds())) await holds();
    wake();
    return { holds, release: () => redis.call('DEL', name) };
  },
};

/** From the release until the next client knows that it holds. */
async function commitsOfHandOver(prefix, from, to): Promise<number> {
  const committed = async () => {
    const text = await (await fetch(`http://127.0.0.1:${ports().admin}/metrics`)).text();
    return Number(/^lockstep_commit_index (.*)$/m.exec(text)![1]);
  };
  const counts: number[] = [];
  for (let round = 0; round < 3; round++) {
    const name = `${prefix}-${serial++}`;
    const holder = await RECIPES[from](name, () => {});
    let wake = () => {};
    const woken = new Promise<void>((resolve) => (wake = resolve));
    const next = await RECIPES[to](name, wake);
    const before = await committed();
    await holder.release();
    await woken;
    expect(await next.holds()).toBe(true);
    counts.push((await committed()) - before);
  }
  // The member's own entries, such as the renewal of its lease, can only add to a count.
  return Math.min(...counts);
}

it.each([
  ['etcd', 1],
  ['zookeeper', 1],
  ['LOCK ACQUIRE', 1],
  ['SET NX', 2],
])('a hand-over to %s takes %i commits, with or without a bridge', async (to, commits) => {
  expect(await commitsOfHandOver('native', to, to)).toBe(commits);
  for (const from of Object.keys(RECIPES)) {
    expect(await commitsOfHandOver('bridged', from, to), `from ${from}`).toBe(commits);
  }
});

const WAITERS = rounds(30, 1000);

it(`each hand-over wakes one of ${WAITERS} mixed waiters`, async () => {
  const name = 'bridged-crowd';
  const recipes = Object.values(QUEUEING);
  const woken: number[] = [];
  let onWake = () => {};
  const contenders = [await QUEUEING.etcd(name, () => {})];
  for (let n = 1; n <= WAITERS; n++) {
    // Each recipe follows each other, and itself.
    const recipe = recipes[Number('001021122'[n % 9])]!;
    const wake = () => {
      woken.push(n);
      onWake();
    };
    contenders.push(await recipe(name, wake));
  }
  for (let n = 1; n <= WAITERS; n++) {
    const next = new Promise<void>((resolve) => (onWake = resolve));
    await contenders[n - 1]!.release();
    await next;
    expect(await contenders[n]!.holds()).toBe(true);
    expect(woken.slice(n - 1)).toEqual([n]);
  }
});
