// @module-tag search

// Job libraries with their default timings, in one database that has many other keys. The test
// takes about three minutes, and mostly waits for those timings.
//
// Each attempt at a job appends `KIND PID TIME` to the file ATTEMPTS. The first attempt at a
// `failing` job raises an error, and the first at a `stuck` job does not end.
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, it } from 'vitest';
import { Cluster } from '../../../support/cluster.ts';
import { clientEnvironment, spawnTied } from '../../../support/processes.ts';
import { RawClient } from '../../../support/redis.ts';
import { isLong } from '../../../support/rounds.ts';
import { TOOLS } from '../../../support/tools.ts';
import { pass, until } from '../../../support/until.ts';
import { testsWithFile } from '../../consul/servers.ts';
import { PYTHON } from '../lock-client.ts';

const OTHER_KEYS = 50_000;
const DELAY_MS = 5000;
const WITHIN_MS = 180_000;
const FOLDER = fileURLToPath(new URL('.', import.meta.url));
const PYTHON_JOBS = join(TOOLS, 'job-libraries');
const CELERY = join(TOOLS, 'celery');
const SIDEKIQ = join(TOOLS, 'sidekiq-7');
const SERVER_ERROR = /\bERR |ResponseError|CommandError|ReplyError/;

type Line = readonly [program: string, ...words: string[]];

interface Library {
  readonly name: string;
  readonly env: NodeJS.ProcessEnv;
  readonly sender: Line;
  readonly worker: Line;
  /** Default: SIGKILL. */
  readonly signal?: NodeJS.Signals;
  /** After this time, the library takes a killed worker for dead. */
  readonly deadAfterMs?: number;
  /** It looks for dead workers only while it has traffic. */
  readonly needsTraffic?: true;
}

const LIBRARIES: readonly Library[] = [
  {
    name: 'Dramatiq',
    env: { PYTHONPATH: PYTHON_JOBS },
    sender: [PYTHON, 'dramatiq_jobs.py'],
    worker: [PYTHON, '-m', 'dramatiq', 'dramatiq_jobs', '--processes', '1'],
    deadAfterMs: 60_000,
    needsTraffic: true,
  },
  {
    name: 'RQ',
    env: { PYTHONPATH: PYTHON_JOBS },
    sender: [PYTHON, 'rq_jobs.py'],
    worker: [PYTHON, join(PYTHON_JOBS, 'bin/rq'), 'worker', '--with-scheduler'],
    deadAfterMs: 92_000,
  },
  {
    name: 'Celery',
    env: { PYTHONPATH: CELERY },
    sender: [PYTHON, 'celery_jobs.py'],
    worker: [PYTHON, '-m', 'celery', '-A', 'celery_jobs', 'worker', '--concurrency', '1'],
    deadAfterMs: 30_000,
  },
  {
    name: 'Sidekiq',
    env: { GEM_PATH: join(SIDEKIQ, 'usr/share/rubygems-integration/all') },
    sender: ['ruby', 'sidekiq_jobs.rb'],
    worker: ['ruby', join(SIDEKIQ, 'usr/bin/sidekiq'), '-r', './sidekiq_jobs.rb'],
    // The free edition loses a job on SIGKILL, also with Redis. On SIGTERM it gives the job back.
    signal: 'SIGTERM',
  },
  {
    name: 'BullMQ',
    env: {},
    sender: [process.execPath, 'bullmq-jobs.mjs'],
    worker: [process.execPath, 'bullmq-jobs.mjs'],
  },
];

/** Ends a process, or with a negative number its group, unless it has already ended. */
function kill(pid: number, signal: NodeJS.Signals = 'SIGKILL'): void {
  try {
    process.kill(pid, signal);
  } catch (failure) {
    if ((failure as NodeJS.ErrnoException).code !== 'ESRCH') throw failure;
  }
}

describe.runIf(isLong && [PYTHON_JOBS, CELERY, SIDEKIQ].every(testsWithFile))('job queues', () => {
  let cluster: Cluster;
  let directory: string;

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'lockstep-jobs-'));
    cluster = await Cluster.start(1);
    const client = await RawClient.open(cluster.members[0]!.ports.redis);
    for (let from = 0; from < OTHER_KEYS; from += 5000) {
      const pairs = Array.from({ length: 5000 }, (_, i) => [`result:${from + i}`, 'done']);
      await client.call('MSET', ...pairs.flat());
    }
    const size = await client.call('DBSIZE');
    client.close();
    if (size !== `:${OTHER_KEYS}\r\n`) throw new Error(`DBSIZE returned ${size}`);
  });

  afterAll(async () => {
    await cluster.stop();
    rmSync(directory, { recursive: true });
  });

  it.concurrent.for(LIBRARIES)(
    "$name sends, retries and schedules jobs, and recovers a killed worker's job",
    { timeout: 4 * WITHIN_MS },
    async (library, { expect, onTestFinished }) => {
      const file = join(directory, library.name);
      const url = `redis://127.0.0.1:${cluster.members[0]!.ports.redis}/0`;
      const own = { ATTEMPTS: file, DELAY_MS: `${DELAY_MS}`, REDIS_URL: url, RQ_REDIS_URL: url };
      const env = { ...clientEnvironment(), PYTHONDONTWRITEBYTECODE: '1', ...own, ...library.env };
      let output = '';
      writeFileSync(file, '');

      async function send(kind: string): Promise<void> {
        const [program, ...words] = library.sender;
        await promisify(execFile)(program, [...words, kind], { cwd: FOLDER, env });
      }
      function startWorker() {
        const [program, ...words] = library.worker;
        const worker = spawnTied(program, words, { cwd: FOLDER, env, detached: true });
        for (const stream of [worker.stdout!, worker.stderr!]) {
          stream.on('data', (text) => (output += text));
        }
        onTestFinished(() => {
          if (worker.exitCode === null && worker.signalCode === null) kill(-worker.pid!);
        });
        return worker;
      }
      const attemptsAt = (kind: string) =>
        readFileSync(file, 'utf8')
          .split('\n')
          .filter((line) => line.startsWith(`${kind} `))
          .map((line) => ({ pid: Number(line.split(' ')[1]), time: Number(line.split(' ')[2]) }));
      const attempted = (kind: string, count: number, meanwhile?: () => Promise<void>) =>
        until(
          async () => attemptsAt(kind).length >= count || Boolean(await meanwhile?.()),
          WITHIN_MS,
          () => `attempt ${count} at the ${kind} job\n${output}`,
        );

      const first = startWorker();
      await send('plain');
      await attempted('plain', 1);
      await send('failing');
      const scheduledAt = Date.now();
      await send('scheduled');
      await attempted('failing', 2);
      await attempted('scheduled', 1);
      // RQ keeps whole seconds.
      expect(attemptsAt('scheduled')[0]!.time).toBeGreaterThan(scheduledAt + DELAY_MS - 1000);

      await send('stuck');
      await attempted('stuck', 1);
      const ended = once(first, 'exit');
      kill(-first.pid!, library.signal);
      await ended;
      // RQ runs a job in a process group of its own.
      if (library.name === 'RQ') kill(attemptsAt('stuck')[0]!.pid);
      await pass(library.deadAfterMs ?? 0);
      startWorker();
      await attempted('stuck', 2, library.needsTraffic && (() => send('traffic')));

      const kinds = ['plain', 'failing', 'scheduled', 'stuck'];
      expect(kinds.map((kind) => attemptsAt(kind).length)).toEqual([1, 2, 1, 2]);
      expect(output).not.toMatch(SERVER_ERROR);
    },
  );
});
