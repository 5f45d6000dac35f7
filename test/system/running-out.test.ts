// @module-tag release

import { type ChildProcess, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, existsSync, mkdtempSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir, totalmem } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { Cluster, MAIN, type Member } from '../support/cluster.ts';
import { memberEnvironment, spawnTied } from '../support/processes.ts';
import { Redis } from '../support/redis.ts';
import { until } from '../support/until.ts';

const BIN = fileURLToPath(new URL('../../apps/lockstep/bin/lockstep.js', import.meta.url));
const PATIENCE_MS = 60_000;

describe('a member whose stdout takes nothing', () => {
  let cluster: Cluster;
  let member: Member;
  let child: ChildProcess | undefined;
  beforeEach(async () => {
    cluster = await Cluster.start(1);
    member = cluster.members[0]!;
    await member.stop();
  });
  afterEach(async () => {
    child?.kill('SIGKILL');
    await cluster.stop();
  });

  async function logMuchAndStop(main: string, output: 'pipe' | number, closes = false) {
    child = spawnTied(process.execPath, [main, ...member.args], {
      stdio: ['ignore', output, output],
      env: memberEnvironment(),
    });
    if (closes) for (const stream of [child.stdout, child.stderr]) stream?.destroy();
    await cluster.allHealthy(PATIENCE_MS);
    const redis = await Redis.open(member.ports.redis);
    const script = "redis.log(redis.LOG_WARNING, string.rep('x', 1000)) return 1";
    // In batches, so that no request waits in line until its timeout on a busy machine.
    for (let batch = 0; batch < 30; batch++) {
      const replies = redis.pipeline(Array.from({ length: 50 }, () => ['EVAL', script, 0]));
      expect(new Set(await Promise.all(replies))).toEqual(new Set([1]));
    }
    redis.close();
    expect(await member.healthy(PATIENCE_MS)).toBe(true);
    child.kill('SIGTERM');
    expect(await once(child, 'exit')).toEqual([0, null]);
  }

  it('serves and stops in order when nobody reads the pipe', () => logMuchAndStop(BIN, 'pipe'));
  it('serves when the pipe is closed', () => logMuchAndStop(MAIN, 'pipe', true));
  it.runIf(existsSync('/dev/full'))('serves when the device is full', async () => {
    const full = openSync('/dev/full', 'w');
    await logMuchAndStop(MAIN, full).finally(() => closeSync(full));
  });
});

describe('the heap of a member', () => {
  const launch = new URL('../../apps/lockstep/dist/member/launch.js', import.meta.url);
  const MIB = 2 ** 20;
  const total = Math.min(totalmem(), process.constrainedMemory() || totalmem());

  /** Launches a program that prints its heap limit and pid, and exits with 7. */
  function probe(...flags: string[]) {
    const directory = mkdtempSync(join(tmpdir(), 'lockstep-test-'));
    const main = `import v8 from 'node:v8'; import fs from 'node:fs';
      fs.writeSync(1, JSON.stringify([v8.getHeapStatistics().heap_size_limit, process.pid]));
      process.exit(7);`;
    const file = join(directory, 'start.mjs');
    const url = JSON.stringify(`data:text/javascript,${encodeURIComponent(main)}`);
    writeFileSync(file, `(await import('${launch}')).launchMember(new URL(${url}));`);
    const env = { ...process.env, NODE_OPTIONS: '' };
    const { stdout, status, pid } = spawnSync(process.execPath, [...flags, file], { env });
    rmSync(directory, { recursive: true });
    const [limit, ownPid] = JSON.parse(String(stdout)) as [number, number];
    expect([status, ownPid]).toEqual([7, pid]);
    return limit;
  }

  it('is most of the memory, in the process that was started', () => {
    expect(probe()).toBeGreaterThan(0.6 * total);
  });

  it('is what --max-old-space-size says', () => {
    expect(probe('--max-old-space-size=100')).toBeLessThan(300 * MIB);
  });
});

describe('a single member whose disk is full', () => {
  const run = (command: string, ...args: string[]): boolean =>
    spawnSync(command, args, { timeout: 10_000 }).status === 0;

  it('logs it, is unhealthy, and recovers when space returns', async ({ skip, onTestFinished }) => {
    const disk = mkdtempSync(join(tmpdir(), 'lockstep-test-'));
    const isMounted = run('mount', '-t', 'tmpfs', '-o', 'size=30m', 'tmpfs', disk);
    let cluster: Cluster | undefined;
    onTestFinished(async () => {
      await cluster?.stop();
      if (isMounted) run('umount', disk);
      rmSync(disk, { recursive: true });
    });
    skip(!isMounted, 'only root may mount a small file system');
    cluster = await Cluster.start(1, ['--request-timeout', '60s'], {
      dataDirectory: (name) => join(disk, name),
    });
    const member = cluster.members[0]!;
    const redis = await Redis.open(member.ports.redis);
    const writes = (async () => {
      for (let i = 0; i < 40; i++) await redis.call('SET', 'k', String(i % 10).repeat(1_000_000));
    })();
    const output = () => member.output;
    await until(async () => /error No space left/.test(member.output), PATIENCE_MS, output);
    const { admin, etcd } = member.ports;
    for (const place of [admin, etcd].flatMap((port) => [`${port}/health`, `${port}/readyz`])) {
      const answer = await fetch(`http://127.0.0.1:${place}`);
      expect([answer.status, await answer.text()]).toEqual([
        503,
        expect.stringMatching('no space'),
      ]);
    }
    expect(run('mount', '-o', 'remount,size=400m', disk)).toBe(true);
    await writes;
    await until(async () => /The disk has space again/.test(member.output), PATIENCE_MS, output);
    await cluster.allHealthy();
    expect(await redis.call('GETRANGE', 'k', 0, 0)).toBe('9');
    redis.close();
  });
});
