import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { performance } from 'node:perf_hooks';
import { promisify } from 'node:util';
import { build } from 'esbuild';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { startTestServer, type TestServer } from '../../apps/lockstep/testing/index.cjs';
import { type Client, connect } from '../../packages/client/src/index.ts';
import { aborted, LONG } from '../../packages/client/test/harness.ts';
import { Redis } from '../support/redis.ts';
import { ROOT } from '../support/tarballs.ts';
import { body, Op, ZooKeeper } from '../support/zookeeper.ts';

let server: TestServer;
let client: Client;
beforeAll(async () => {
  server = await startTestServer();
  client = await connect({ endpoints: server.etcd, timeout: 60_000, grace: 0 });
});
afterAll(() => client.close().then(server.stop));

const portOf = (address: string) => Number(address.split(':')[1]);
const http = async (url: string, method = 'GET', body?: string) =>
  (await fetch(`http://${url}`, { method, body })).json();

it('expires all readers with their other locks, and not the waiter', async () => {
  const name = 'a&b ü+';
  const shared = { ...LONG, shared: true };
  const reader = await client.lock(name, shared);
  const both = client.withLocks([name, 'other'], shared, async ({ signal }) => {
    const writer = client.lock(name, LONG);
    const listed = `${server.admin}/api/lock?protocol=etcd&name=${encodeURIComponent(name)}`;
    await expect.poll(() => http(listed)).toMatchObject({ holders: [{}, {}], waiters: 1 });
    await server.expire(name);
    await Promise.all([aborted(signal), aborted(reader.signal), writer]);
    await expect(server.expire('other')).rejects.toThrow("'other': it is not held");
  });
  await expect(both).rejects.toMatchObject({ code: 'LOCK_LOST' });
});

it('fails work whose last step is the expiry, and spares the other holds', async () => {
  const other = await client.lock('spared', LONG);
  const running = client.withLock('e', LONG, () => server.expire('e'));
  await expect(running).rejects.toMatchObject({ code: 'LOCK_LOST' });
  await other.commit([]);
});

it('works under fake timers, which cost no lock', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const faked = await connect({ endpoints: server.etcd, timeout: 60_000, grace: 10 });
  const hold = await faked.lock('faked', LONG);
  await vi.advanceTimersByTimeAsync(3_600_000);
  await hold.commit([]);
  await expect(faked.lock('faked', { wait: 20 })).rejects.toMatchObject({ code: 'LOCK_BUSY' });
  await Promise.all([server.expire('faked'), aborted(hold.signal)]);
  await faked.close();
});

it('keeps real time in a client that is first loaded under fake timers', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'lockstep-faked-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const outfile = join(directory, 'client.cjs');
  const stdin = { contents: "export * from '@lockstep/client'", resolveDir: ROOT };
  await build({ stdin, outfile, bundle: true, platform: 'node' });
  vi.useFakeTimers();
  // Sinon does this too.
  vi.spyOn(performance, 'now').mockImplementation(() => globalThis.performance.now());
  onTestFinished(() => void vi.restoreAllMocks().useRealTimers());
  const loaded: { connect: typeof connect } = createRequire(outfile)(outfile);
  const faked = await loaded.connect({ endpoints: server.etcd, timeout: 60_000 });
  await faked.withLock('loaded', LONG, async () => {
    await vi.advanceTimersByTimeAsync(3_600_000);
    await expect(faked.lock('loaded', { wait: 20 })).rejects.toMatchObject({ code: 'LOCK_BUSY' });
  });
  await faked.close();
});

it("warns if the client is first loaded under node:test's mock timers", async () => {
  const program = "require('node:test').mock.timers.enable(); import('@lockstep/client')";
  const { stderr } = await promisify(execFile)(process.execPath, ['-e', program], { cwd: ROOT });
  expect(stderr).toContain('LOCKSTEP_FAKE_TIMERS');
});

it('serves a client in an ES module bundle, which ends without a close', async () => {
  const contents = `import { connect } from '@lockstep/client';
    const client = await connect({ endpoints: '${server.etcd}', timeout: 60000 });
    console.log(await client.withLock('bundled', { ttl: 3600000 }, () => 'held'));`;
  const stdin = { contents, resolveDir: ROOT };
  const built = await build({ stdin, bundle: true, format: 'esm', platform: 'node', write: false });
  const running = promisify(execFile)(process.execPath, ['--input-type=module'], { cwd: tmpdir() });
  running.child.stdin!.end(built.outputFiles[0]!.text);
  expect((await running).stdout).toBe('held\n');
});

it('expires a Redis key, a ZooKeeper session and a Consul session', async () => {
  const redis = await Redis.open(portOf(server.redis));
  const open = () => ZooKeeper.open(portOf(server.zookeeper), 40_000);
  const [holder, observer] = [await open(), await open()];
  onTestFinished(() => void [redis, holder, observer].map((one) => one.close()));
  await redis.call('SET', 'r', 'me', 'NX', 'PX', '600000');
  await holder.call(Op.create, body.create('/z', ''));
  await holder.call(Op.create, body.create('/z/lock-', '', 3));
  await holder.call(Op.create, body.create('/alive', '', 1));
  const { ID } = await http(`${server.consul}/v1/session/create`, 'PUT', '{"TTL":"600s"}');
  await http(`${server.consul}/v1/kv/c?acquire=${ID}`, 'PUT');
  for (const name of ['r', '/z', 'c']) await server.expire(name);
  expect(await redis.call('GET', 'r')).toBeNull();
  expect([await observer.children('/z'), await observer.get('/alive')]).toEqual([[], undefined]);
  expect(await http(`${server.consul}/v1/session/list`)).toEqual([]);
  expect((await http(`${server.consul}/v1/kv/c`))[0].Session).toBeUndefined();
});

it('disconnects its clients, whose locks last as long as their leases', async () => {
  const [short, long] = [
    await client.lock('short', { ttl: 3000 }),
    await client.lock('long', LONG),
  ];
  await server.disconnect();
  await expect(http(`${server.consul}/v1/status/leader`)).rejects.toThrow('fetch failed');
  expect(await aborted(short.signal)).toMatchObject({ reason: 'unconfirmed' });
  await server.reconnect();
  await client.lock('short', LONG);
  await long.commit([]);
});

it("keeps the controls off the member's own ports", async () => {
  for (const address of [server.admin, server.etcd, server.consul]) {
    expect((await fetch(`http://${address}/disconnect`, { method: 'POST' })).ok).toBe(false);
  }
});

it.each(['is killed with its group', 'ends without a stop'])(
  'has higher tokens in a later run, and leaves nothing when that %s',
  async (end) => {
    const earlier = await client.withLock('t', LONG, ({ token }) => token);
    const TMPDIR = mkdtempSync(join(tmpdir(), 'lockstep-kit-'));
    const program = `process.stdin.resume();
      require('lockstep-server/testing').startTestServer().then(({ redis }) => console.log(redis))`;
    const env = { ...process.env, TMPDIR, LOCKSTEP_REDIS_PASSWORD: 'of-a-real-cluster' };
    const child = spawn(process.execPath, ['-e', program], { cwd: ROOT, env, detached: true });
    onTestFinished(() => {
      child.kill('SIGKILL');
      rmSync(TMPDIR, { recursive: true });
    });
    const redis = await Redis.open(portOf(String(await once(child.stdout, 'data'))));
    expect(await redis.call('SET', 't', 'me', 'NX', 'PX', '9000', 'FENCE')).toBeGreaterThan(
      earlier,
    );
    expect(readdirSync(TMPDIR)).toHaveLength(1);
    if (end.includes('killed')) process.kill(-child.pid!, 'SIGKILL');
    else child.stdin.end();
    await expect.poll(() => [redis.closed, readdirSync(TMPDIR)]).toEqual([true, []]);
  },
);
