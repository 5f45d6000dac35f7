// In a protected cluster, only a caller that can read the member's secret administers.
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { Cluster, MAIN, Member } from '../support/cluster.ts';
import { temporaryDirectory } from '../support/directories.ts';
import { freePorts } from '../support/ports.ts';
import { memberEnvironment } from '../support/processes.ts';
import { Redis } from '../support/redis.ts';
import { Relay, splice } from '../support/relay.ts';
import { until } from '../support/until.ts';
import { hasMachines, startMachine } from './access-rules/machine.ts';

const PASSWORD = ['--redis-password', 'a-password'];

let cluster: Cluster;
let member: Member;
beforeAll(async () => {
  cluster = await Cluster.start(2, PASSWORD);
  member = cluster.members[0]!;
});
afterAll(() => cluster?.stop());

const lockstep = (port: number, ...words: string[]) =>
  new Promise<{ code: unknown; out: string }>((resolve) => {
    const all = [MAIN, ...words, '--admin', `127.0.0.1:${port}`];
    const options = { env: memberEnvironment(), maxBuffer: 2 ** 24 };
    execFile(process.execPath, all, options, (error, stdout, stderr) =>
      resolve({ code: error?.code ?? 0, out: stdout + stderr }),
    );
  });

const ask = (path: string, cookie = '', body?: object, at = member): Promise<Response> =>
  fetch(`http://127.0.0.1:${at.ports.admin}${path}`, {
    headers: { cookie, 'content-type': 'application/json' },
    ...(body && { method: 'POST', body: JSON.stringify(body) }),
  });

it('lets the command read, write and ask every member without a flag, but no other local program', async () => {
  const { admin } = member.ports;
  // The member refuses the first request before it has read this body.
  const value = 'x'.repeat(100_000);
  expect(await lockstep(admin, 'put', 'large', value)).toMatchObject({ code: 0 });
  expect((await lockstep(admin, 'get', 'large')).out).toContain(value);
  expect((await lockstep(admin, 'doctor')).out).toContain('Checked n1, n2');
  await expect.poll(() => member.output).toMatch(/Audit: .*large.* \(local secret\)/);
  const refused = await ask('/api/key?key=large');
  expect([refused.status, await refused.text()]).toEqual([
    403,
    expect.stringContaining('`lockstep`'),
  ]);
});

it("gives a proxy of the member's own user no rights, and no answer to pass on", async () => {
  let sent = '';
  const proxy = await Relay.open((client, relay) => {
    splice(client, relay.connect(member.ports.admin));
    client.on('data', (chunk) => (sent += chunk));
  });
  onTestFinished(() => proxy.close());
  expect(await lockstep(proxy.port, 'locks')).toEqual({
    code: 1,
    out: expect.stringContaining('--admin-token-file'),
  });
  expect(sent).toContain('GET /');
  expect(sent).not.toMatch(/authorization/i);
});

it("does not show the secret's directory under a foreign host name", async () => {
  const challengeFor = async (host: string): Promise<unknown> => {
    const url = `http://127.0.0.1:${member.ports.admin}/locks`;
    const [response] = await once(get(url, { headers: { host }, agent: false }), 'response');
    return response.resume().headers['lockstep-challenge'];
  };
  expect(await challengeFor('localhost')).toBeDefined();
  expect(await challengeFor('rebound.test')).toBeUndefined();
});

it('prints a link that logs in to the console once, at that member', async () => {
  const { out } = await lockstep(member.ports.admin, 'console', '--json');
  const link = new URL(JSON.parse(out).link);
  expect([link.port, link.pathname, link.search]).toEqual([`${member.ports.admin}`, '/', '']);
  const login = { token: link.hash.split('=')[1]! };
  expect((await ask('/api/login', '', login, cluster.members[1])).status).toBe(401);
  const cookie = (await ask('/api/login', '', login)).headers.getSetCookie()[0]!.split(';')[0];
  expect((await ask('/locks', cookie)).status).toBe(200);
  expect((await ask('/api/login', '', login)).status).toBe(401);
  // A login cannot extend itself.
  expect((await ask('/api/ticket', cookie, {})).status).toBe(409);
  await ask('/api/logout', cookie, {});
  expect((await ask('/locks', cookie)).status).toBe(403);
  for (const one of cluster.members) expect(one.output).not.toContain(login.token);
});

it('bootstraps a waiting member, whose secret is in --local-secret-dir', async () => {
  const directory = temporaryDirectory(onTestFinished, 'lockstep-local-');
  const [peer = 0, admin = 0] = await freePorts(2);
  const waiting = new Member('n1', { peer, admin, etcd: 0, zookeeper: 0, redis: 0 }, [
    ...['--initial-auth', '--manual-bootstrap', '--local-secret-dir', directory],
    ...['--data-dir', join(directory, 'data'), '--listen-peer', `127.0.0.1:${peer}`],
    ...['--listen-admin', `127.0.0.1:${admin}`],
    ...['etcd', 'zookeeper', 'redis'].map((name) => `--listen-${name}=none`),
  ]);
  waiting.start();
  onTestFinished(() => waiting.stop());
  await until(
    () => waiting.output.includes('has no data'),
    60_000,
    () => waiting.output,
  );
  expect((await ask('/api/bootstrap', '', {}, waiting)).status).toBe(403);
  expect(await lockstep(admin, 'bootstrap')).toEqual({
    code: 0,
    out: expect.stringMatching(/^Created/),
  });
  expect(await lockstep(admin, 'locks')).toMatchObject({ code: 0 });
  writeFileSync(join(directory, 'local-secret'), Buffer.alloc(32));
  expect(await lockstep(admin, 'locks')).toMatchObject({ code: 0 });

  // Unlike a file, a directory in the secret's place stays.
  rmSync(join(directory, 'local-secret'));
  mkdirSync(join(directory, 'local-secret'));
  await ask('/locks', '', undefined, waiting);
  expect(await lockstep(admin, 'locks')).toEqual({
    code: 1,
    out: expect.stringContaining('cannot write its local secret'),
  });
});

it('gives no lasting rights to a local program before the cluster is protected', async () => {
  const open = await Cluster.start(1, ['--redis-protected-mode', 'no']);
  onTestFinished(() => open.stop());
  const [own] = open.members as [Member];
  const redis = await Redis.open(own.ports.redis);
  expect(await redis.call('CONFIG', 'GET', 'protected-mode')).toEqual(['protected-mode', 'no']);
  redis.close();
  expect((await ask('/api/ticket', '', {}, own)).status).toBe(409);
  expect((await ask('/api/auth', '', { action: 'enable' }, own)).status).toBe(409);
  expect(await lockstep(own.ports.admin, 'auth', 'enable')).toMatchObject({ code: 0 });
  expect((await ask('/api/auth', '', { action: 'disable' }, own)).status).toBe(403);
  expect(await lockstep(own.ports.admin, 'auth', 'disable')).toMatchObject({ code: 0 });
});

it.runIf(hasMachines)('says why the default Redis port refuses `lockstep lock`', async () => {
  const machine = await startMachine();
  writeFileSync(join(machine.directory, 'token'), 'a-token-for-consul');
  const flags = ['--listen-consul=127.0.0.1:8500', '--consul-token-file=token'];
  await machine.start([MAIN, 'serve', ...flags]).printed('is ready');
  const lock = machine.start([MAIN, 'lock', 'job', '--', 'true']);
  expect(await lock.ended()).toBe(1);
  expect(lock.output()).toMatch(/DENIED .*--listen-redis.*LOCKSTEP_ENDPOINTS/);
});

it("reports Redis's protected mode, which is on by default", async () => {
  const redis = await Redis.open(member.ports.redis);
  onTestFinished(() => redis.close());
  await redis.call('AUTH', PASSWORD[1]!);
  expect(await redis.call('CONFIG', 'GET', 'protected-*')).toEqual(['protected-mode', 'yes']);
});
