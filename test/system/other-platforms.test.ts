import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { Cluster, MAIN } from '../support/cluster.ts';
import { Etcd } from '../support/etcd.ts';
import { Redis } from '../support/redis.ts';

const pretending = (platform: string) => ({
  NODE_OPTIONS: `--import=${new URL('../support/pretend.js', import.meta.url)}`,
  PRETEND_PLATFORM: platform,
});

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.start(1, [], { env: () => pretending('win32') });
});
afterAll(() => cluster?.stop());

it('a member keeps its data where a directory cannot be synced, as on Windows', async () => {
  const [member] = cluster.members;
  const before = await Redis.open(member.ports.redis);
  expect(await before.call('SET', 'key', 'kept')).toBe('OK');
  before.close();
  await member.stop('SIGTERM');
  member.start();
  await cluster.allHealthy();
  const after = await Redis.open(member.ports.redis);
  expect(await after.call('GET', 'key')).toBe('kept');
  after.close();
});

it.each([
  ['lock', 'darwin', '`ps`'],
  ['lock', 'win32', 'Windows'],
  ['elect', 'darwin', '`ps`'],
])('%s on %s without ps takes nothing and starts nothing', async (command, platform, cause) => {
  const { redis, etcd } = cluster.members[0].ports;
  const port =
    command === 'lock' ? ['--redis', `127.0.0.1:${redis}`] : ['--endpoints', `127.0.0.1:${etcd}`];
  const client = new Etcd(etcd);
  const revision = async () => (await client.prefix('job')).header!.revision;
  const before = await revision();
  const file = join(cluster.directory, `${command}-${platform}`);
  const { status, stderr } = spawnSync(
    process.execPath,
    [MAIN, command, ...port, 'job', '--', '/bin/sh', '-c', `: >${file}`],
    { env: { ...pretending(platform), PATH: cluster.directory }, encoding: 'utf8' },
  );
  expect([status, stderr, existsSync(file)]).toEqual([1, expect.stringContaining(cause), false]);
  expect(await revision()).toBe(before);
  client.close();
});
