// @module-tag release

import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { etcdApi } from '@lockstep/adapter-etcd';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Cluster, MAIN, type Member } from '../support/cluster.ts';
import { isLong, rounds } from '../support/rounds.ts';
import { pass, until } from '../support/until.ts';
import { body, Op } from '../support/zookeeper.ts';
import { Clients, FILLERS, type Filler, nameOf, range } from './fillers.ts';

/** MiB. In the quick form the last member has the smallest heap, so its limit must apply. */
const heapOf = (name: string): number => rounds(name === 'n3' ? 56 : 96, 256);
const BATCH = 500;
/** Far more than fits: a member that refuses nothing has died before. */
const ITEMS_MAX = rounds(200_000, 2_000_000);
const LEASE_SECONDS = 20;
const PATIENCE_MS = 60_000;

/** Holds a lock through each protocol and renews them until it is stopped. */
async function holdLocks({ etcd, redis, zookeeper }: Clients) {
  const ms = LEASE_SECONDS * 1000;
  const token = await redis.call('LOCK', 'ACQUIRE', 'job', 'me', 'PX', ms);
  await redis.call('SET', 'redlock', 'me', 'NX', 'PX', ms);
  const lease = await etcd.grant(LEASE_SECONDS);
  await etcd.put('held', 'me', PATIENCE_MS, lease);
  await zookeeper.call(Op.create, body.create('/held', 'me', 1));
  const renew = async (): Promise<void> => {
    expect(await redis.call('LOCK', 'EXTEND', 'job', 'me', 'PX', ms)).toBe(1);
    expect(await redis.call('LOCK', 'TOKEN', 'job')).toBe(token);
    expect(await redis.call('SET', 'redlock', 'me', 'XX', 'PX', ms)).toBe('OK');
    expect((await etcd.keepAlive(lease)).TTL).toBeGreaterThan(0);
    expect((await zookeeper.get('/held'))?.data).toBe('me');
  };
  let isStopped = false;
  const failure = (async () => {
    for (; !isStopped; await pass(100)) await renew();
    await renew();
  })().catch((error: Error) => error);
  return () => {
    isStopped = true;
    return failure;
  };
}

describe('three members with a small heap', () => {
  let cluster: Cluster;
  let writer: Clients;
  let holder: Clients;
  let stopRenewing: () => Promise<Error | undefined>;
  let last: Member;
  let pings: NodeJS.Timeout;
  const statusOf = async (member: Member) => (await member.status())!.self;

  beforeAll(async () => {
    const env = (name: string) => ({ NODE_OPTIONS: `--max-old-space-size=${heapOf(name)}` });
    // A busy machine must not make a member's clients lose their connections.
    cluster = await Cluster.start(3, ['--election-timeout', '3s'], { env });
    const [first, second] = cluster.members as [Member, Member];
    last = cluster.members[2]!;
    const limit = Math.floor((heapOf('n3') - 40) * 0.4) * 2 ** 20;
    await until(async () => (await statusOf(first)).memoryLimitBytes === limit, PATIENCE_MS);
    writer = await Clients.open(first.ports);
    const { zookeeper } = writer;
    pings = setInterval(() => zookeeper.write(zookeeper.encode(Op.ping, body.none()).frame), 2000);
    holder = await Clients.open(second.ports);
    stopRenewing = await holdLocks(holder);
  });

  afterAll(async () => {
    clearInterval(pings);
    await stopRenewing?.();
    for (const clients of [writer, holder]) clients?.close();
    await cluster?.stop();
  });

  /** Writes until refused; returns how many items were tried. */
  async function fillUp(fill: Filler, refusal: RegExp): Promise<number> {
    let count = 0;
    let error: string | undefined;
    for (; error === undefined && count < ITEMS_MAX; count += BATCH) {
      error = await fill(writer, range(count, BATCH));
    }
    expect(error).toMatch(refusal);
    expect(cluster.members.map(({ running }) => running)).toEqual([true, true, true]);
    return count;
  }

  /** Deletes in batches, so that no request is over a limit. */
  async function inBatches(count: number, remove: (first: number) => Promise<unknown>) {
    for (let first = 0; first < count; first += BATCH) {
      await remove(first);
    }
  }

  async function overwriteUntilLogIsCompacted(): Promise<void> {
    const { redis } = writer;
    for (let i = 0; i < 400; i++) {
      expect(await redis.call('SET', 'large', String(i % 10).repeat(500_000))).toBe('OK');
      await pass(20);
    }
  }

  it('refuse Redis writes, report it, and let a full member restart', async () => {
    const { redis } = writer;
    await redis.call('SET', 'large', 'x'.repeat(500_000));
    const count = await fillUp(FILLERS['redis SET lock'], /^OOM /);
    await until(async () => /Refusing writes that add data.*n3/.test(last.output), PATIENCE_MS);
    expect(await statusOf(last)).toMatchObject({ outOfSpace: true, health: 'ok' });
    const metrics = await fetch(`http://127.0.0.1:${last.ports.admin}/metrics`);
    expect(await metrics.text()).toContain('\nlockstep_out_of_space 1\n');

    const locks = [MAIN, 'locks', '--admin', `127.0.0.1:${last.ports.admin}`];
    const { stdout } = await promisify(execFile)(process.execPath, locks, { maxBuffer: 2 ** 28 });
    expect(stdout.match(/^item-\d+\tredis\t/gm)).toHaveLength(
      Number(await redis.call('DBSIZE')) - 3,
    );

    await last.stop('SIGTERM');
    if (isLong) await overwriteUntilLogIsCompacted();
    // Its limit stays while it is down.
    expect(await FILLERS['redis key'](writer, [count])).toMatch(/^OOM /);
    last.output = '';
    last.start();
    await cluster.allHealthy();
    if (isLong) expect(last.output).toMatch(/installed snapshot/);

    await inBatches(count, (first) => redis.call('DEL', ...range(first, BATCH).map(nameOf)));
    expect(await redis.call('SET', 'again', 'x')).toBe('OK');
    await until(async () => /Accepting writes again/.test(cluster.members[0]!.output), PATIENCE_MS);
  }, 600_000);

  it('refuse etcd writes until keys are deleted', async () => {
    const { etcd } = writer;
    const count = await fillUp(FILLERS['etcd key'], /RESOURCE_EXHAUSTED.*space exceeded/);
    await inBatches(count, (first) => {
      const [key, rangeEnd] = [Buffer.from(nameOf(first)), Buffer.from(nameOf(first + BATCH))];
      return etcd.call(etcdApi.KV.deleteRange, { key, rangeEnd });
    });
    const { header } = await etcd.put('again', 'x');
    await etcd.call(etcdApi.KV.compact, { revision: header!.revision, physical: true }, 120_000);
  }, 600_000);

  it('refuse ZooKeeper writes until nodes are deleted, also by a new session', async () => {
    const count = await fillUp(FILLERS['zookeeper node'], /^-125$/);
    const newcomer = await Clients.open(last.ports);
    const { zookeeper } = newcomer;
    await inBatches(count, async (first) => {
      const paths = range(first, BATCH).map((n) => `/${nameOf(n)}`);
      await Promise.all(paths.map((path) => zookeeper.call(Op.delete, body.delete(path))));
      zookeeper.frames.length = 0;
    });
    expect((await zookeeper.call(Op.create, body.create('/again', 'x'))).error).toBe(0);
    newcomer.close();
  }, 600_000);

  it('have renewed every lock throughout, and agree on the state', async () => {
    expect(await stopRenewing()).toBeUndefined();
    expect(new Set(await cluster.stateHashes()).size).toBe(1);
    expect(cluster.members.map(({ failures }) => failures)).toEqual([0, 0, 0]);
  });
});
