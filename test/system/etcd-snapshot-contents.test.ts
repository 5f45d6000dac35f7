// @module-tag release

// What the file of etcd's Snapshot call has of the other protocols, and for whom.
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { rmSync, writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { describe, expect, it, onTestFinished } from 'vitest';
import { Cluster, MAIN, type Member } from '../support/cluster.ts';
import { temporaryDirectory } from '../support/directories.ts';
import { freePort } from '../support/ports.ts';
import { Redis } from '../support/redis.ts';
import { restoring } from '../support/restore.ts';
import { body, Op, ZooKeeper } from '../support/zookeeper.ts';
import { redisCall, SERVED } from './access-rules/clients.ts';
import { HOSTS, hasMachines, startMachine } from './access-rules/machine.ts';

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

function fileIn(answer: string): Buffer {
  const lines = answer.trim().split('\n');
  return Buffer.concat(lines.map((one) => Buffer.from(JSON.parse(one).result.blob, 'base64')));
}

async function save(member: Member | string, headers = {}) {
  const bytes = fileIn(await post(member, 'maintenance/snapshot', {}, headers));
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

it("gives etcd's root no data that needs another login, and the gap shows before a restore", async () => {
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
  expect(restore()).toMatchObject({ status: 1, stderr: expect.stringContaining(LACKS) });
  const allowed = restore('--allow-incomplete', '--json');
  expect(allowed).toMatchObject({ status: 0, stderr: expect.stringContaining(LACKS) });
  expect(JSON.parse(allowed.stdout).lacks).toEqual(['zookeeper', 'redis', 'consul']);

  const admin = ['--admin', `127.0.0.1:${member.ports.admin}`, '--admin-token-file', tokenFile];
  const findings = () => lockstep('doctor', '--json', ...admin).stdout;
  await expect.poll(findings).toContain('snapshot-incomplete');
  await save(socket, { authorization: token });
  await expect.poll(findings).not.toContain('snapshot-incomplete');
});

const [HOST, OTHER_HOST] = HOSTS;
const DEFAULTS = { LOCKSTEP_COUNT_FROM_ONE: undefined };
const UNPROTECTED = '--redis-protected-mode=no';

/** A member whose etcd port is on the network, and a client there. */
async function startOnNetwork(flags: string[], redisHost = '127.0.0.1') {
  const machine = await startMachine();
  const serve = () =>
    machine.start(
      [MAIN, 'serve', '--data-dir=data', `--listen-etcd=${HOST}:2379`, ...flags],
      DEFAULTS,
    );
  const member = serve();
  await member.printed('is ready');
  const run = (...words: string[]) => machine.start([MAIN, ...words]).succeeded();
  const dial = (host: string, port: number) => machine.dial({ user: 'nobody', host, port });
  return {
    run,
    async restore(): Promise<void> {
      await run('snapshot', 'save', 'saved');
      await member.stop();
      rmSync(join(machine.directory, 'data'), { recursive: true });
      await run('snapshot', 'restore', 'saved', '--data-dir=data');
      await serve().printed('is ready');
    },
    redis: (line: string) => redisCall(() => line.split(' '))(() => dial(redisHost, 6379)),
    async getsState(): Promise<boolean> {
      const socket = await dial(HOST, 2379);
      const place = { path: '/v3/maintenance/snapshot', createConnection: () => socket };
      const [answer] = await once(request({ ...place, method: 'POST' }).end('{}'), 'response');
      return fileIn(await text(answer)).includes('lockstep snapshot 1');
    },
  };
}

describe.runIf(hasMachines)('a client of another machine', () => {
  it.each([
    ['on loopback by default', false, [], undefined],
    ['on loopback by a setting', false, ['--listen-redis=127.0.0.1:6379', UNPROTECTED], undefined],
    ['in protected mode', false, ['--listen-redis=0.0.0.0:6379'], undefined],
    ['on another network', false, [`--listen-redis=${OTHER_HOST}:6379`, UNPROTECTED], OTHER_HOST],
    ['opened by the image', false, ['--default-host=0.0.0.0', UNPROTECTED], undefined],
    ['open on that address', true, [`--listen-redis=${HOST}:6379`, UNPROTECTED], HOST],
    ['open on all addresses', true, ['--listen-redis=0.0.0.0:6379', UNPROTECTED], undefined],
  ])("with Redis %s gets Redis's data: %s", async (_, isWhole, flags, redisHost) => {
    const { redis, getsState } = await startOnNetwork(flags, redisHost);
    // While only etcd is used, there is nothing to leave out.
    expect(await getsState()).toBe(true);
    expect(await redis('SET k v')).toBe(SERVED);
    expect(await getsState()).toBe(isWhole);
  });

  it.each([true, false])(
    'after a restore, lacks the state only if a deleted key was tracked: %s',
    async (isTracked) => {
      const { redis, run, restore, getsState } = await startOnNetwork([]);
      if (isTracked) await run('track', 'k', '--protocol=redis');
      expect([await redis('SET k v'), await redis('DEL k')]).toEqual([SERVED, SERVED]);
      await restore();
      expect(await getsState()).toBe(!isTracked);
    },
  );

  it.each(['GUARD HIGH stock 1 DEL absent', 'SCRIPT LOAD return'])(
    'does not get what %s has stored',
    async (line) => {
      const { redis, getsState } = await startOnNetwork([]);
      expect(await redis(line)).toBe(SERVED);
      expect(await getsState()).toBe(false);
    },
  );
});
