import { spawnSync } from 'node:child_process';
import { cpSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it } from 'vitest';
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
