// @module-tag release

// Opens every `--listen-*` flag that exists, so that a new listener cannot forget TLS.
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { promisify } from 'node:util';
import { Cluster, Redis } from 'ioredis';
import { createCluster, createSentinel } from 'redis';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { OPTIONS } from '../../apps/lockstep/src/settings/options.ts';
import { lockstep } from '../../apps/lockstep/test/run-command.ts';
import { BIN, Member, type MemberPorts } from '../support/cluster.ts';
import { freePortRange, freePorts } from '../support/ports.ts';
import { TOOLS } from '../support/tools.ts';
import { until } from '../support/until.ts';

const dir = mkdtempSync(join(tmpdir(), 'lockstep-tls-'));
const config = join(dir, 'n1/lockstep.yaml');
const host = '127.0.0.1';
const PYTHON = join(TOOLS, 'redis-py/bin/python');
const LISTENERS = OPTIONS.flatMap(({ name }) => /^listen-(.*)/.exec(name)?.[1] ?? []);
const WITH_TLS_TWIN = LISTENERS.filter((name) => LISTENERS.includes(`${name}-tls`));
const OPENED = LISTENERS.filter((name) => !WITH_TLS_TWIN.includes(name));
const ports: Record<string, number> = {};
const at = (name: string) => ({ host, port: ports[name] });
let member: Member;
let password: string;
let tls: { ca: Buffer; cert: Buffer; key: Buffer };

const run = promisify(execFile);
const admin = (...words: string[]) =>
  run(join(dir, 'admin/run'), [process.execPath, BIN, ...words]);
const prints = (text: string) =>
  until(
    () => member.output.includes(text) || !member.running,
    120_000,
    () => member.output,
  );

beforeAll(async () => {
  await lockstep('init', `n1=${host}`, '--dir', dir, '--base-port', `${await freePortRange(6)}`);
  await lockstep('init', 'client', 'app', '--dir', dir);
  const [ca, cert, key] = ['ca', 'client', 'client-key'].map((name) =>
    readFileSync(join(dir, `clients/app/${name}.pem`)),
  );
  tls = { ca, cert, key };
  const free = await freePorts(OPENED.length + 1);
  const flags = OPENED.flatMap((name) => {
    const written = new RegExp(`^listen-${name}: .*:(\\d+)$`, 'm').exec(`${readFileSync(config)}`);
    ports[name] = Number(written?.[1] ?? free.pop());
    return written ? [] : `--listen-${name}=${host}:${ports[name]}`;
  });
  ports.AdminServer = free.pop()!;
  const zoo = join(dir, 'zoo.cfg');
  const http = `admin.serverAddress=${host}\nadmin.serverPort=${ports.AdminServer}`;
  writeFileSync(zoo, `dataDir=${dir}/n1/data\n${http}\n`);
  const words = ['--config', config, '--zoo-cfg', zoo, ...flags];
  member = new Member('n1', {} as MemberPorts, words, { LOCKSTEP_REDIS_SENTINEL_NO_AUTH: 'true' });
  member.main = BIN;
  member.start();
  await prints('is ready');
  [password] = /lst_\w+/.exec((await admin('tenant', 'add', 'pay')).stdout)!;
});

afterAll(async () => {
  await member?.stop();
  rmSync(dir, { recursive: true, force: true });
});

it.each([...OPENED, 'AdminServer'])('%s needs TLS and a client certificate', async (name) => {
  const socket = connect({ ...at(name), ca: tls.ca });
  onTestFinished(() => void socket.destroy());
  await once(socket, 'secureConnect');
  // Only the admin port takes its token instead.
  if (name === 'admin') socket.write(`GET /status HTTP/1.1\r\nHost: ${host}\r\n\r\n`);
  const answer = await once(socket, 'data').then(String, String);
  expect(answer).toContain(name === 'admin' ? '401 Unauthorized' : 'certificate required');
});

it.each(LISTENERS.filter((name) => !/-tls$|^peer$/.test(name)))(
  'a plain %s port is refused',
  async (name) => {
    const flag = `--listen-${name}=${WITH_TLS_TWIN.includes(name) ? '' : 'http://'}${host}:0`;
    await expect(lockstep('config', '--config', config, flag)).rejects.toThrow('tls-only');
  },
);

it('ioredis uses the Sentinel, Cluster and Redlock ports', async () => {
  const sentinel = { sentinelTLS: tls, enableTLSForSentinelMode: true, name: 'mymaster' };
  for (const client of [
    new Redis({ sentinels: [at('redis-sentinel')], ...sentinel, tls, password }),
    new Cluster([at('redis-cluster')], { redisOptions: { tls, password } }),
    new Redis({ ...at('redis-redlock'), tls, password }),
  ]) {
    onTestFinished(() => client.disconnect());
    expect(await client.set('pay:k', 'v')).toBe('OK');
  }
});

it('node-redis uses the Sentinel and Cluster ports', async () => {
  const socket = { ...tls, tls: true } as const;
  for (const client of [
    createSentinel({
      name: 'mymaster',
      sentinelRootNodes: [at('redis-sentinel')],
      sentinelClientOptions: { socket },
      nodeClientOptions: { socket, password },
    }),
    createCluster({ rootNodes: [{ socket: at('redis-cluster') }], defaults: { socket, password } }),
  ]) {
    onTestFinished(() => client.destroy());
    await client.connect();
    expect(await client.set('pay:k', 'v')).toBe('OK');
  }
});

it.runIf(existsSync(PYTHON) || process.env.CI)('so does redis-py', async () => {
  const program = `
from redis import RedisCluster, Sentinel
tls = dict(ssl=True, ssl_ca_certs="ca.pem", ssl_certfile="client.pem", ssl_keyfile="client-key.pem")
login = dict(tls, password="${password}")
RedisCluster("${host}", ${ports['redis-cluster']}, **login).set("pay:py", "stored")
sentinel = Sentinel([("${host}", ${ports['redis-sentinel']})], sentinel_kwargs=tls, **login)
print(sentinel.master_for("mymaster").get("pay:py"))`;
  const { stdout } = await run(PYTHON, ['-c', program], { cwd: join(dir, 'clients/app') });
  expect(stdout).toContain('stored');
});

it('the settings of 0.5.0 keep their plain ports, and the log and `doctor` say so', async () => {
  expect((await admin('doctor')).stdout).toContain('no problems found');
  await member.stop();
  writeFileSync(config, readFileSync(config, 'utf8').replace(/^tls-only.*/m, ''));
  member.start();
  const plain = ['redis-cluster', 'redis-redlock']
    .map((name) => `${name} ${host}:${ports[name]}`)
    .join(', ');
  await prints(`without TLS: ${plain}.`);
  await expect(admin('doctor')).rejects.toMatchObject({ stdout: expect.stringContaining(plain) });
  const client = new Redis({ ...at('redis-cluster'), password });
  onTestFinished(() => client.disconnect());
  expect(await client.set('pay:k', 'v')).toBe('OK');
});
