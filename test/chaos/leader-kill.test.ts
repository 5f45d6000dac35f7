// @module-tag release

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { monotonicNs } from '../../tools/checker/src/index.ts';
import { Cluster, type Member } from '../support/cluster.ts';
import { reportFigure } from '../support/figures.ts';
import { Redis } from '../support/redis.ts';
import { rounds } from '../support/rounds.ts';
import { pass, until } from '../support/until.ts';
import { startUnderLoad, startWriters, violationsOf, type Writer } from './load.ts';

const KILLS = rounds(2, 20);

describe('the leader is killed under load on all protocols', () => {
  let cluster: Cluster;
  let writers: Writer[];

  beforeAll(async () => {
    cluster = await Cluster.start();
    writers = await startWriters(cluster.members);
  });
  afterAll(() => cluster?.stop());

  it(`${KILLS} times: surviving protocols serve again`, async () => {
    const slowest: number[] = [];
    for (let kill = 0; kill < KILLS; kill++) {
      await until(() => writers.every(({ journal }) => journal.acknowledged.length > 0), 60_000);
      await pass(300);
      const leader = await cluster.leader();
      const survivors = writers.filter(
        ({ journal }) => !journal.history[0]?.client.endsWith(leader.name),
      );
      const killedAt = monotonicNs();
      await leader.stop('SIGKILL');
      const served = () =>
        survivors.map(({ journal }) =>
          journal.history.find(({ call, outcome }) => call > killedAt && outcome === 'ok'),
        );
      await until(() => served().every(Boolean), 60_000);
      slowest.push((Math.max(...served().map((write) => write!.return)) - killedAt) / 1e6);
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
    expect(await violationsOf(cluster, writers)).toEqual([]);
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
