// @module-tag release

import { spawnSync } from 'node:child_process';
import { cpSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it } from 'vitest';
import { operatorAt } from '../support/bridge-operator.ts';
import { Cluster, MAIN, type Member } from '../support/cluster.ts';
import { Redis } from '../support/redis.ts';
import { until } from '../support/until.ts';

let cluster: Cluster;
afterEach(() => cluster?.stop());

async function call(member: Member, ...words: string[]): Promise<unknown> {
  const redis = await Redis.open(member.ports.redis);
  return redis.call(...words).finally(() => redis.close());
}

async function start(member: Member): Promise<void> {
  member.start();
  await until(
    () => member.healthy(),
    60_000,
    () => member.output,
  );
}

/** What a member prints until it stops itself with the exit code that forbids a restart. */
async function refusalOf(member: Member): Promise<string> {
  member.output = '';
  member.start();
  await until(
    () => !member.running,
    60_000,
    () => member.output,
  );
  expect(member.exitCode).toBe(3);
  return member.output;
}

it('a member on an older copy stops, stays stopped, and serves on its current directory', async () => {
  cluster = await Cluster.start();
  const member = await cluster.follower();
  const directory = join(cluster.directory, member.name);
  await member.stop();
  cpSync(directory, `${directory}-older`, { recursive: true });
  await start(member);
  await call(member, 'SET', 'key', 'newer');
  await member.stop();
  renameSync(directory, `${directory}-current`);
  renameSync(`${directory}-older`, directory);

  expect(await refusalOf(member)).toMatch(/is an older copy.*lockstep member remove/);
  expect(await refusalOf(member)).toMatch(/an earlier start stopped.*rejected\.txt/);

  rmSync(directory, { recursive: true });
  renameSync(`${directory}-current`, directory);
  await start(member);
  expect(await call(member, 'GET', 'key')).toBe('newer');
});

// Only the wait before its first campaign lets the others reach it. If it led at once, it would
// refuse them as strangers and grant their locks a second time.
it('a copy from the time when the member was the whole cluster stops too', async () => {
  cluster = await Cluster.start(1, ['--election-timeout', '5s']);
  const first = cluster.members[0]!;
  const directory = join(cluster.directory, first.name);
  await first.stop();
  cpSync(directory, `${directory}-older`, { recursive: true });
  await start(first);
  const second = await cluster.newcomer();
  const add = ['member', 'add', second.name, '--peer', `127.0.0.1:${second.peerPort}`];
  await operatorAt(first).lockstep(...add);
  cluster.admit(second);
  // It then dials several times within the first member's wait.
  (second.args as string[]).push('--election-timeout', '1s');
  await start(second);
  await Promise.all([first.stop(), second.stop('SIGTERM')]);
  rmSync(directory, { recursive: true });
  renameSync(`${directory}-older`, directory);

  second.start();
  const output = await refusalOf(first);
  expect(output).toContain('is an older copy');
  expect(output).not.toContain('is ready');
});

it('a single member and `recover` replace a damaged checkpoint from a whole log', async () => {
  cluster = await Cluster.start(1);
  const member = cluster.members[0]!;
  const directory = join(cluster.directory, member.name);
  await call(member, 'SET', 'key', 'kept');
  await member.stop('SIGTERM');
  rmSync(join(directory, 'images/image-1/MANIFEST-000002'));
  await start(member);
  expect(await call(member, 'GET', 'key')).toBe('kept');
  await member.stop('SIGTERM');

  rmSync(join(directory, 'images/image-2/MANIFEST-000002'));
  const words = [MAIN, 'recover', '--data-dir', directory, '--yes'];
  const { stderr, status } = spawnSync(process.execPath, words, { encoding: 'utf8' });
  expect([status, stderr]).toEqual([0, '']);
  await start(member);
  expect(await call(member, 'GET', 'key')).toBe('kept');
});
