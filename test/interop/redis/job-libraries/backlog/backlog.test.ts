// @module-tag search

// Each job library works off a backlog at a follower of three members, with its default batch
// sizes. It then queues as many jobs again, and clears them. LOCKSTEP_JOBS changes their number.
//
// BullMQ and Sidekiq can retry all failed jobs at once, so all their jobs fail first. The Python
// libraries retry job by job. Their whole backlog falls due together, and every tenth job fails.
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { describe, expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../../../../support/cluster.ts';
import { clientEnvironment } from '../../../../support/processes.ts';
import { isLong } from '../../../../support/rounds.ts';
import { TOOLS } from '../../../../support/tools.ts';
import { testsWithFile } from '../../../consul/servers.ts';
import { PYTHON } from '../../lock-client.ts';

const JOBS = Number(process.env.LOCKSTEP_JOBS ?? 20_000);
const TENTH = Math.ceil(JOBS / 10);
const WITHIN_MS = 1_800_000;
const FOLDER = fileURLToPath(new URL('.', import.meta.url));
const PYTHON_JOBS = join(TOOLS, 'job-libraries');
const CELERY = join(TOOLS, 'celery');
const GEMS = join(TOOLS, 'sidekiq-7/usr/share/rubygems-integration/all');

describe.runIf(isLong && [PYTHON_JOBS, CELERY, GEMS].every(testsWithFile))('a backlog', () => {
  it.each([
    ['BullMQ', process.execPath, 'bullmq-backlog.mjs', {}, JOBS],
    ['Sidekiq', 'ruby', 'sidekiq_backlog.rb', { GEM_PATH: GEMS }, JOBS],
    ['Celery', PYTHON, 'celery_backlog.py', { PYTHONPATH: CELERY }, TENTH],
    ['Dramatiq', PYTHON, 'dramatiq_backlog.py', { PYTHONPATH: PYTHON_JOBS }, TENTH],
    ['RQ', PYTHON, 'rq_backlog.py', { PYTHONPATH: PYTHON_JOBS }, TENTH],
  ])(
    'is worked off, retried and cleared by %s',
    async (_, program, file, paths, retried) => {
      const cluster = await Cluster.start(3);
      onTestFinished(() => cluster.stop());
      const { ports } = await cluster.follower();
      const own = { JOBS: `${JOBS}`, REDIS_URL: `redis://127.0.0.1:${ports.redis}/0` };
      const env = { ...clientEnvironment(), PYTHONDONTWRITEBYTECODE: '1', ...own, ...paths };
      const options = { cwd: FOLDER, env, timeout: WITHIN_MS, maxBuffer: 2 ** 26 };
      const { stdout, stderr } = await promisify(execFile)(program, [file], options);
      const counts: unknown = JSON.parse(/^\{"done".*/m.exec(stdout)![0]);
      const wanted = { done: JOBS, distinct: JOBS, retried, queued: JOBS, left: 0 };
      expect(counts, stderr.slice(-2000)).toEqual(wanted);
      const metrics = await (await fetch(`http://127.0.0.1:${ports.admin}/metrics`)).text();
      const refusals = metrics.match(/^lockstep_limit_refusals_total.*/gm)!;
      expect(refusals.filter((line) => !line.endsWith(' 0'))).toEqual([]);
    },
    WITHIN_MS + 120_000,
  );
});
