// What the file of etcd's Snapshot call has of the other protocols, and for whom.
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import { Cluster, MAIN, type Member } from '../support/cluster.ts';
import { temporaryDirectory } from '../support/directories.ts';
import { freePort } from '../support/ports.ts';
import { Redis } from '../support/redis.ts';
import { restoring } from '../support/restore.ts';
import { body, Op, ZooKeeper } from '../support/zookeeper.ts';

const VALUES = ['in-etcd', 'in-redis', 'in-zookeeper', 'in-consul'];
const LACKS = 'lacks the data of zookeeper, redis, consul';

const lockstep = (...args: string[]) =>
  spawnSync(process.execPath, [MAIN, ...args], { encoding: 'utf8' });

async function post(to: Member | string, path: string, body = {}, headers = {}): Promise<string> {
  const place =
    typeof to === 'string' ? { socketPath: to } : { host: '127.0.0.1', port: to.ports.etcd };
  const sent = request({ ...place, method: 'POST', path: `/v3/${path}`, headers, agent: false });
  const [answer] = await once(sent.end(JSON.stringify(body)), 'response');
  expect(answer.statusCode).toBe(200);
  return text(answer);
}

async function start(flags: string[] = [], surroundings = {}) {
  const consul = `127.0.0.1:${await freePort()}`;
  const cluster = await Cluster.start(1, ['--listen-consul', consul, ...flags], surroundings);
  onTestFinished(() => cluster.stop());
  const [member] = cluster.members;
  const redis = await Redis.open(member.ports.redis);
  const zookeeper = await ZooKeeper.attach(member.ports.zookeeper);
  onTestFinished(() => {
    redis.close();
    zookeeper.close();
  });
  return { member, redis, zookeeper, consul: `http://${consul}/v1/kv/k` };
}

async function fill({ member, redis, zookeeper, consul }) {
  await post(member, 'kv/put', { key: btoa('k'), value: btoa('in-etcd') });
  await redis.call('SET', 'k', 'in-redis');
  await zookeeper.call(Op.create, body.create('/k', 'in-zookeeper'));
  await fetch(consul, { method: 'PUT', body: 'in-consul' });
}

async function save(member: Member | string, headers = {}) {
  const lines = (await post(member, 'maintenance/snapshot', {}, headers)).trim().split('\n');
  const bytes = Buffer.concat(
    lines.map((one) => Buffer.from(JSON.parse(one).result.blob, 'base64')),
  );
  const directory = temporaryDirectory(onTestFinished, 'lockstep-snapshot-');
  const file = join(directory, 'nightly.db');
  writeFileSync(file, bytes);
  const restore = (...flags: string[]) =>
    lockstep('snapshot', 'restore', file, '--data-dir', join(directory, `d${flags}`), ...flags);
  return { file, restore, values: VALUES.filter((value) => bytes.includes(value)) };
}

it('restores the data of all protocols', async () => {
  const source = await start();
  await fill(source);
  const { file, restore } = await save(source.member);
  const { keys } = JSON.parse(lockstep('snapshot', 'status', file, '--json').stdout);
  expect(keys).toMatchObject({ etcd: 1, redis: 1, consul: 1 });
  expect(restore()).toMatchObject({ status: 0, stderr: '' });

  const { member, redis, zookeeper, consul } = await start([], restoring(file));
  expect(await post(member, 'kv/range', { key: btoa('k') })).toContain(btoa('in-etcd'));
  expect(String(await redis.call('GET', 'k'))).toBe('in-redis');
  expect(String((await zookeeper.get('/k')).data)).toBe('in-zookeeper');
  expect(await (await fetch(`${consul}?raw`)).text()).toBe('in-consul');
});

it("gives etcd's root no data that needs another login, and a restore says so", async () => {
  const directory = temporaryDirectory(onTestFinished, 'lockstep-token-');
  const [tokenFile, socket] = [join(directory, 'token'), join(directory, 'etcd.sock')];
  writeFileSync(tokenFile, 'a-token-that-is-long-enough-for-an-admin');
  const flags = ['--admin-token-file', tokenFile, '--redis-password', 'secret'];
  // Only the Unix socket is an administrator's.
  const source = await start(flags, {
    prepare: ({ args }) => (args[args.indexOf('--listen-etcd') + 1] += `,unix://${socket}`),
  });
  const { member, redis } = source;
  await redis.call('AUTH', 'secret');
  await fill(source);
  expect(await redis.call('EXISTS', 'k')).toBe(1);
  const root = { name: 'root', password: 'p' };
  await post(socket, 'auth/user/add', root);
  await post(socket, 'auth/user/grant', { user: 'root', role: 'root' });
  await post(socket, 'auth/enable');
  const { token } = JSON.parse(await post(member, 'auth/authenticate', root));
  expect((await save(socket, { authorization: token })).values).toEqual(VALUES);
  const { file, restore, values } = await save(member, { authorization: token });

  expect(values).toEqual(['in-etcd']);
  await expect.poll(() => member.output, { timeout: 60_000 }).toContain('may not read redis');
  expect(lockstep('snapshot', 'status', file).stderr).toContain(LACKS);
  expect(restore()).toMatchObject({ status: 0, stderr: expect.stringContaining(LACKS) });
  expect(JSON.parse(restore('--json').stdout).lacks).toEqual(['zookeeper', 'redis', 'consul']);
});
