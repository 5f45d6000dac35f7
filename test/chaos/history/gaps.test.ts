// @module-tag search

// A member records nothing when it catches up from a snapshot.
import { expect, it, onTestFinished } from 'vitest';
import type { History } from '../../../packages/admin/src/api.ts';
import { Cluster, type Member } from '../../support/cluster.ts';
import { Redis } from '../../support/redis.ts';
import { isLong } from '../../support/rounds.ts';
import { setOptionAt } from '../../support/set-option.ts';

it.runIf(isLong)(
  'peers fill the gap of a snapshot',
  async () => {
    const cluster = await Cluster.start(3);
    onTestFinished(() => cluster.stop());
    const [n1, n2, n3] = cluster.members as [Member, Member, Member];
    const redis = await Redis.open(n2.ports.redis);
    onTestFinished(() => redis.close());
    async function hold(who: string): Promise<void> {
      await redis.call('DEL', 'job');
      expect(await redis.call('SET', 'job', who, 'NX', 'PX', 600_000)).toBe('OK');
    }
    async function restart(): Promise<void> {
      await n1.stop('SIGTERM');
      n1.start();
      await cluster.allHealthy();
    }
    async function history({ ports }: Member) {
      const answer = await fetch(`http://127.0.0.1:${ports.admin}/api/history?name=job`);
      const { holds, gaps, missing } = (await answer.json()) as History;
      return {
        holds: holds
          .map(({ holder, end }) => `${holder} ${end?.kind ?? 'held'}`)
          .sort()
          .join(),
        gaps: gaps.map(({ reason }) => reason).join(),
        missing: missing.map(({ reason }) => reason).join(),
      };
    }
    const patiently = { timeout: 60_000, interval: 500 };

    await setOptionAt(n2, 'redis-lock-prefixes', 'job');
    await hold('ann');
    await cluster.stateHashes();
    await n1.stop('SIGTERM');
    await hold('bob');
    await hold('cid');
    for (let i = 0; i < 200; i++) await redis.call('SET', 'filler', 'x'.repeat(1_000_000));
    await restart();
    await expect
      .poll(() => history(n1), patiently)
      .toEqual({ holds: 'ann forced,bob forced,cid held', gaps: '', missing: '' });

    await Promise.all([n2.stop(), n3.stop()]);
    expect(await history(n1)).toMatchObject({
      holds: 'ann unknown,cid held',
      gaps: expect.stringMatching(/from a snapshot/),
    });
  },
  600_000,
);
