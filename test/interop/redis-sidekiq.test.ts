// @module-tag search

import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Cluster, type Member } from '../support/cluster.ts';
import { spawnTied } from '../support/processes.ts';
import { isLong } from '../support/rounds.ts';
import { until } from '../support/until.ts';

/** Sidekiq, unchanged: jobs queued at one member and run at another. Part of the long run. */

const PROGRAM = fileURLToPath(new URL('./redis/locks/sidekiq_jobs.rb', import.meta.url));
const WITHIN_MS = 120_000;
const JOBS = 20;
const isInstalled = existsSync('/usr/bin/sidekiq') || process.env.CI !== undefined;

describe.runIf(isLong && isInstalled)('Sidekiq', () => {
  const done = new Set<number>();
  let cluster: Cluster;
  let leader: Member;
  let followers: Member[];
  let stop: () => void;

  const environment = ({ ports }: Member) => ({
    ...process.env,
    REDIS_URL: `redis://127.0.0.1:${ports.redis}/0`,
  });
  const queue = (first: number, last: number) => {
    const words = [PROGRAM, String(first), String(last)];
    return promisify(execFile)('ruby', words, { env: environment(followers[0]!) });
  };
  const areDone = (count: number) => until(() => done.size === count, WITHIN_MS);

  beforeAll(async () => {
    cluster = await Cluster.start();
    leader = await cluster.leader();
    followers = cluster.members.filter((member) => member !== leader);
    const worker = spawnTied('sidekiq', ['-r', PROGRAM, '-c', '2'], {
      stdio: ['ignore', 'pipe', 'ignore'],
      env: environment(followers[1]!),
    });
    stop = () => worker.kill('SIGKILL');
    createInterface({ input: worker.stdout! }).on('line', (line) => {
      const [, number] = /^done (\d+)$/.exec(line) ?? [];
      if (number !== undefined) done.add(Number(number));
    });
  });

  afterAll(async () => {
    stop();
    await cluster.stop();
  });

  it(
    'runs the jobs of another member, after the leader was killed too',
    async () => {
      await queue(1, JOBS);
      await areDone(JOBS);
      await leader.stop('SIGKILL');
      for (const follower of followers) await until(() => follower.healthy(), WITHIN_MS);
      await queue(JOBS + 1, 2 * JOBS);
      await areDone(2 * JOBS);
      expect([...done].sort((a, b) => a - b)).toEqual(
        Array.from({ length: 2 * JOBS }, (_, i) => i + 1),
      );
    },
    3 * WITHIN_MS,
  );
});
