// @module-tag search

// Celery with its defaults, and with a follower as its broker and result backend. It subscribes to
// each result without waiting, so a `get()` times out if a subscription begins late.
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../../../support/cluster.ts';
import { clientEnvironment, spawnTied } from '../../../support/processes.ts';
import { isLong } from '../../../support/rounds.ts';
import { TOOLS } from '../../../support/tools.ts';
import { PYTHON } from '../lock-client.ts';

it.runIf(isLong)(
  'Celery gets the results of tasks, chains and groups',
  { timeout: 600_000 },
  async () => {
    const cluster = await Cluster.start(3);
    onTestFinished(() => cluster.stop());
    const { ports } = await cluster.follower();
    const env = {
      ...clientEnvironment(),
      PYTHONDONTWRITEBYTECODE: '1',
      PYTHONPATH: join(TOOLS, 'celery'),
      REDIS_URL: `redis://127.0.0.1:${ports.redis}/0`,
    };
    const options = { cwd: fileURLToPath(new URL('.', import.meta.url)), env };
    const words = ['-m', 'celery', '-A', 'celery_results', 'worker', '--concurrency', '2'];
    const worker = spawnTied(PYTHON, words, { ...options, detached: true, stdio: 'ignore' });
    onTestFinished(() => void process.kill(-worker.pid!, 'SIGKILL'));

    const { stdout } = await promisify(execFile)(PYTHON, ['celery_results.py'], options);
    expect(stdout).toBe(
      'after a batch\ntask\nchain\ngroup\nchord\ngroup of chains\nnested groups\n',
    );
  },
);
