// @module-tag timed

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Cluster, type Member } from '../support/cluster.ts';
import { Etcd } from '../support/etcd.ts';
import { reportFigure } from '../support/figures.ts';
import { Redis } from '../support/redis.ts';
import { rounds } from '../support/rounds.ts';
import { pass, until } from '../support/until.ts';
import { body, Op, ZooKeeper } from '../support/zookeeper.ts';
import {
  etcdConnector,
  type Journal,
  judge,
  redisConnector,
  startUnderLoad,
  startWriter,
  tokenConnector,
  type Writer,
  zookeeperConnector,
} from './load.ts';

const KILLS = rounds(2, 20);

describe('the leader is killed under load on all protocols', () => {
  let cluster: Cluster;
  const writers: Writer[] = [];
  /** By member, since only one member's answers come in a known order. */
  const tokens: number[][] = [[], [], []];

  beforeAll(async () => {
    cluster = await Cluster.start();
    const setUp = await ZooKeeper.open(cluster.members[0]?.ports.zookeeper ?? 0);
    await setUp.call(Op.create, body.create('/load', ''));
    setUp.close();
    cluster.members.forEach((member, i) => {
      writers.push(startWriter(`etcd-${i}`, etcdConnector(member)));
      writers.push(startWriter(`zookeeper-${i}`, zookeeperConnector(member)));
      writers.push(startWriter(`redis-${i}`, redisConnector(member)));
      writers.push(startWriter(`token-${i}`, tokenConnector(member, tokens[i] ?? [])));
    });
  });
  afterAll(() => cluster?.stop());

  it(`${KILLS} times: surviving protocols serve again`, async () => {
    const slowest: number[] = [];
    for (let kill = 0; kill < KILLS; kill++) {
      await pass(300);
      const leader = await cluster.leader();
      const survivors = cluster.members.filter((member) => member !== leader);
      const killedAt = performance.now();
      await leader.stop('SIGKILL');
      const served = await Promise.all(
        survivors.flatMap((member) => protocolsServe(member, `after-${kill}`)),
      );
      slowest.push(Math.max(...served) - killedAt);
      await startUnderLoad(leader);
      await until(
        () => leader.healthy(),
        60_000,
        () => leader.output,
      );
    }
    console.log(`leader killed → all protocols serve: ${slowest.map(Math.round).join(', ')} ms`);
    reportFigure('leader killed: until all protocols serve, ms', Math.max(...slowest));
  });

  it('no acknowledged write is lost, each is applied once, tokens rise', async () => {
    await Promise.all(writers.map((writer) => writer.stop()));
    const journals = (protocol: string): Journal[] =>
      writers
        .filter((_, i) => ['etcd', 'zookeeper', 'redis', 'token'][i % 4] === protocol)
        .map((writer) => writer.journal);
    const [member] = cluster.members;
    if (member === undefined) throw new Error('no member');

    const etcd = new Etcd(member.ports.etcd);
    const found = new Map(
      (await etcd.prefix('load/')).kvs.map((kv) => [kv.key.toString(), kv.version]),
    );
    etcd.close();
    const zookeeper = await ZooKeeper.open(member.ports.zookeeper);
    const nodes = new Set(await zookeeper.children('/load'));
    zookeeper.close();
    const redis = await Redis.open(member.ports.redis);
    let acknowledged = 0;
    for (const journal of journals('etcd')) {
      for (const key of journal.acknowledged) expect(found.get(`load/${key}`), key).toBe(1);
      for (const key of journal.unknown) expect(found.get(`load/${key}`) ?? 1, key).toBe(1);
      acknowledged += journal.acknowledged.length;
    }
    for (const journal of journals('zookeeper')) {
      for (const key of journal.acknowledged) expect(nodes.has(key), key).toBe(true);
      acknowledged += journal.acknowledged.length;
    }
    for (const journal of journals('redis')) {
      const { acknowledged: sure, unknown } = journal;
      const counts = await Promise.all(redis.pipeline(sure.map((key) => ['GET', `load:${key}`])));
      counts.forEach((count, i) => {
        expect(count, sure[i]).toBe('1');
      });
      const maybe = await Promise.all(redis.pipeline(unknown.map((key) => ['GET', `load:${key}`])));
      for (const count of maybe) expect([null, '1']).toContain(count);
      acknowledged += sure.length;
    }
    redis.close();
    for (const own of tokens) {
      expect(own.length).toBeGreaterThan(0);
      for (let i = 1; i < own.length; i++) expect(own[i]).toBeGreaterThan(own[i - 1] ?? 0);
    }
    expect(new Set(tokens.flat()).size).toBe(tokens.flat().length);
    console.log(`${acknowledged} acknowledged writes, ${tokens.flat().length} tokens`);
    expect(acknowledged).toBeGreaterThan(KILLS * 10);
    expect(judge(writers)).toEqual([]);
    const hashes = await cluster.stateHashes();
    expect(new Set(hashes).size, hashes.join(' ')).toBe(1);
  });

  it('SCAN goes on at the other members, and sees every key that stayed', async () => {
    const keys = Array.from({ length: 2000 }, (_, i) => `scanned:${i}`);
    const leader = await cluster.leader();
    const survivors = cluster.members.filter((member) => member !== leader);
    const redis = await Redis.open(survivors[0]!.ports.redis);
    const leaving = Array.from({ length: 1000 }, (_, i) => `scanned:leaving:${i}`);
    expect(await redis.call('MSET', ...[...keys, ...leaving].flatMap((key) => [key, 'x']))).toBe(
      'OK',
    );
    redis.close();
    const seen = new Set<string>();
    const left = new Set(leaving);
    let cursor = '0';
    let page = 0;
    do {
      const from = page < 10 ? cluster.members : survivors;
      // Those that the cursor has just passed, and some wherever they lie.
      const deleted = [...left].filter((key, i) => seen.has(key) || (page < 20 && i < 25));
      for (const key of deleted) left.delete(key);
      cursor = await scan(from[page % from.length]!, cursor, deleted, seen);
      page++;
      if (page === 10) await leader.stop('SIGKILL');
    } while (cursor !== '0');
    expect(page).toBeGreaterThan(10);
    expect(keys.filter((key) => !seen.has(key))).toEqual([]);
    // They were there, and went: some before the cursor came.
    expect(leaving.some((key) => seen.has(key))).toBe(true);
    expect(leaving.every((key) => seen.has(key))).toBe(false);
    leader.start();
    await cluster.allHealthy();
  });
});

/** When each protocol of the member acknowledged a write again. */
function protocolsServe(member: Member, key: string): Promise<number>[] {
  const attempt = async (write: () => Promise<unknown>): Promise<number> => {
    await until(
      () =>
        write().then(
          () => true,
          () => false,
        ),
      60_000,
      () => `${member.name}: ${member.output}`,
    );
    return performance.now();
  };
  return [
    attempt(async () => {
      const etcd = new Etcd(member.ports.etcd);
      await etcd.put(`serve/${key}`, 'x', 3000).finally(() => etcd.close());
    }),
    attempt(async () => {
      const client = await ZooKeeper.open(member.ports.zookeeper);
      const reply = client.call(Op.setData, body.setData('/load', key));
      const { error } = await reply.finally(() => client.close());
      if (error !== 0) throw new Error(String(error));
    }),
    attempt(async () => {
      const client = await Redis.open(member.ports.redis);
      const reply = await client.call('SET', `serve:${key}`, 'x').finally(() => client.close());
      if (reply !== 'OK') throw new Error(String(reply));
    }),
  ];
}

/** One page, asked for until it is answered; gives the next cursor. */
async function scan(
  member: Member,
  cursor: string,
  deleted: readonly string[],
  seen: Set<string>,
): Promise<string> {
  let next = '';
  await until(async () => {
    const client = await Redis.open(member.ports.redis);
    // Others come and go meanwhile.
    const replies = client.pipeline([
      ['SET', `scanned:new:${cursor}`, 'x'],
      ...deleted.map((key) => ['DEL', key]),
      ['SCAN', cursor, 'MATCH', 'scanned:*', 'COUNT', 100],
    ]);
    const reply = await replies.at(-1)!.catch(() => undefined);
    client.close();
    if (!Array.isArray(reply)) return false;
    for (const key of reply[1] as string[]) seen.add(key);
    next = String(reply[0]);
    return true;
  }, 60_000);
  return next;
}
