// Two tenants on three members, with clients of all four protocols.
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { connect } from '../../packages/client/src/index.ts';
import { askAsAdmin } from '../support/as-admin.ts';
import { Cluster, MAIN, type Member } from '../support/cluster.ts';
import { freePorts } from '../support/ports.ts';
import { Redis } from '../support/redis.ts';
import { LOG_IN, PROTOCOLS, type Protocol, type TenantClient } from '../support/tenant-clients.ts';
import { addTenant, changeTenant } from '../support/tenants.ts';
import { until } from '../support/until.ts';

const MIB = 1024 * 1024;
const CLUSTER_QUOTA = 4 * MIB;
/** Each protocol's own error for a full store. */
const FULL = {
  etcd: /space exceeded/,
  zookeeper: /error -125/,
  redis: /^OOM/,
  consul: /full|quota/i,
};
const WRONG = {
  etcd: /authentication failed/,
  zookeeper: /error -115/,
  redis: /^WRONGPASS/,
  consul: /^403/,
};

let cluster: Cluster;
let admin: string;
let consulPorts: number[];
const secrets: Record<string, string> = {};

const portOf = (member: Member, protocol: Protocol): number =>
  protocol === 'consul' ? consulPorts[cluster.members.indexOf(member)]! : member.ports[protocol];

async function logIn(
  protocol: Protocol,
  member: Member,
  tenant: string,
  secret = secrets[tenant]!,
) {
  const client = await LOG_IN[protocol](portOf(member, protocol), tenant, secret);
  onTestFinished(() => client.close());
  return client;
}

const lockstep = (words: string[], env = {}): Promise<string> =>
  promisify(execFile)(process.execPath, [MAIN, ...words], { env }).then(
    ({ stdout }) => stdout,
    ({ stderr }) => `failed: ${stderr}`,
  );

const ask = async (path: string) => (await askAsAdmin(`http://${admin}${path}`)).json();

beforeAll(async () => {
  consulPorts = await freePorts(3);
  const env = (name: string) => ({
    LOCKSTEP_LISTEN_CONSUL: `127.0.0.1:${consulPorts[Number(name.slice(1)) - 1]}`,
  });
  const flags = ['--quota-backend-bytes', String(CLUSTER_QUOTA), '--request-timeout', '60s'];
  cluster = await Cluster.start(3, [...flags, '--election-timeout', '5s'], { env });
  admin = `127.0.0.1:${cluster.members[0]!.ports.admin}`;
  await until(async () => (await ask('/api/tenants')).capacityBytes < CLUSTER_QUOTA, 60_000);
  for (const name of ['noisy', 'quiet'])
    secrets[name] = await addTenant(admin, name, { quotaBytes: MIB });
});
afterAll(() => cluster?.stop());

it('auth enable names the anonymous clients of every member, and cuts off only them', async () => {
  const last = cluster.members[2]!;
  const anonymous = await Redis.open(last.ports.redis);
  onTestFinished(() => anonymous.close());
  expect(await anonymous.call('SET', 'x', 1)).toBe('OK');
  const tenant = await logIn('redis', last, 'quiet');
  await expect
    .poll(() => lockstep(['auth', 'enable', '--dry-run', '--admin', admin]), { timeout: 60_000 })
    .toMatch(/would cut off.*n3 .* redis .* 127\.0\.0\.1 .* 1 /s);
  expect(await anonymous.call('GET', 'x')).toBe('1');
  expect(await lockstep(['auth', 'enable', '--admin', admin])).toContain('is enabled');
  await until(() => anonymous.closed, 60_000);
  await tenant.put('x', '1');
  expect(await ask('/api/auth')).toMatchObject({ enabled: true, tenants: 2 });
});

it('the client library, lock and elect take the secret', async () => {
  const { etcd, redis } = cluster.members[1]!.ports;
  const endpoints = `127.0.0.1:${etcd}`;
  const client = await connect({ endpoints, secret: secrets.quiet, timeout: 60_000 });
  onTestFinished(() => client.close());
  expect(
    await client.withLock('quiet/job', { ttl: 600_000 }, ({ token }) => token),
  ).toBeGreaterThan(0);
  await expect(client.lock('noisy/job')).rejects.toThrow(/permission denied/);
  const wrong = connect({ endpoints, secret: `lst_${'0'.repeat(40)}`, timeout: 60_000 });
  await expect(wrong).rejects.toThrow(/it is wrong or was revoked/);

  const job = [
    '--ttl',
    '10m',
    'quiet/job',
    '--',
    process.execPath,
    '-p',
    'process.env.LOCKSTEP_TOKEN',
  ];
  const lock = ['lock', '--redis', `127.0.0.1:${redis}`, ...job];
  const [locked, elected, anonymous, foreign] = await Promise.all([
    lockstep(lock, { LOCKSTEP_SECRET: secrets.quiet }),
    lockstep(['elect', '--endpoints', endpoints, '--secret', secrets.quiet!, ...job]),
    lockstep(lock),
    lockstep(
      lock.map((word) => word.replace('quiet/', '')),
      { LOCKSTEP_SECRET: secrets.quiet },
    ),
  ]);
  expect([locked, elected].join('')).toMatch(/^\d+\n\d+\n$/);
  expect(anonymous).toMatch(/^failed: .*NOAUTH.*LOCKSTEP_SECRET/);
  expect(foreign).toMatch(/^failed: .*does not own 'job'; begin the name with quiet\//);
});

it('one tenant fills its quota and floods, while the other takes new locks and keeps old ones', async () => {
  const member = cluster.members[0]!;
  const clientsOf = (tenant: string) =>
    Promise.all(PROTOCOLS.map((one) => logIn(one, member, tenant)));
  const [noisy, quiet] = [await clientsOf('noisy'), await clientsOf('quiet')];
  const lockAll = (clients: TenantClient[], name: string) =>
    Promise.all(clients.map((one) => one.lock(name)));
  const [noisyLocks, oldLocks] = [await lockAll(noisy, 'old'), await lockAll(quiet, 'old')];

  const [etcd, , redis] = noisy as [TenantClient, TenantClient, TenantClient];
  const large = 'x'.repeat(128 * 1024);
  await etcd.put('large', large);
  for (const client of noisy) await client.put('spare', 'x'.repeat(10_000));
  let keys = 0;
  for (const size of [100_000, 5000, 0]) {
    const fits = () =>
      redis.put(`fill${keys++}`, 'x'.repeat(size)).then(
        () => true,
        () => false,
      );
    while (await fits()) expect(keys).toBeLessThan(100);
  }
  for (const [at, protocol] of PROTOCOLS.entries()) {
    await expect(noisy[at]!.put('more', 'x'.repeat(1000))).rejects.toThrow(FULL[protocol]);
  }

  // Rewrites add nothing to its use, but would fill the cluster's history twice.
  let [rewritten, rounds] = [0, 0];
  const isFlooding = (): boolean => rewritten < 2 * CLUSTER_QUOTA || rounds < 3;
  async function rewrite(): Promise<void> {
    while (isFlooding()) {
      rewritten += await etcd.put('large', large).then(
        () => large.length,
        () => 0,
      );
    }
  }
  async function pipeline(): Promise<void> {
    while (isFlooding()) {
      await Promise.allSettled(Array.from({ length: 50 }, (_, i) => redis.put(`more${i}`, 'x')));
    }
  }
  async function takeLocks(): Promise<void> {
    for (; isFlooding(); rounds++) {
      for (const lock of await lockAll(quiet, `new${rounds}`)) await lock.release();
      for (const lock of oldLocks) await lock.renew();
    }
  }
  await Promise.all([rewrite(), rewrite(), rewrite(), pipeline(), takeLocks()]);

  for (const lock of [...oldLocks, ...noisyLocks]) await lock.renew();
  for (const lock of noisyLocks) await lock.release();
  for (const client of noisy) await client.delete('spare');
  await lockAll(noisy, 'again');
  expect(new Set(await cluster.stateHashes()).size).toBe(1);
});

it('a secret is rotated under load, and the revoked one stops working at every member', async () => {
  const first = await changeTenant(admin, { action: 'add', name: 'pay' });
  const everywhere = cluster.members.flatMap((member) =>
    PROTOCOLS.map((one) => [one, member] as const),
  );
  const logInAll = (secret: string) =>
    Promise.all(everywhere.map(([protocol, member]) => logIn(protocol, member, 'pay', secret)));
  const forgotten = await logInAll(first.secret!);
  let clients = await logInAll(first.secret!);
  let [rounds, isRunning] = [0, true];
  const load = (async () => {
    for (; isRunning; rounds++)
      await Promise.all(clients.map((one, at) => one.put(`k${at}`, `${rounds}`)));
  })();
  /** A failed request ends the wait with its error. */
  function moreRounds(): Promise<void> {
    const wanted = rounds + 3;
    return Promise.race([load, until(() => rounds >= wanted, 120_000)]);
  }

  await moreRounds();
  const second = await changeTenant(admin, { action: 'add-secret', name: 'pay' });
  await moreRounds();
  clients = await logInAll(second.secret!);
  await moreRounds();
  await Promise.all(forgotten.map((one, at) => one.put(`still${at}`, '')));
  await changeTenant(admin, { action: 'revoke-secret', name: 'pay', secretId: first.secretId! });
  await until(() => forgotten.every((one) => one.wasClosed()), 60_000);
  const refusals = everywhere.map(([protocol, member]) =>
    expect(logIn(protocol, member, 'pay', first.secret!)).rejects.toThrow(WRONG[protocol]),
  );
  await moreRounds();
  isRunning = false;
  await Promise.all([load, ...refusals]);
  const logged = () => cluster.members[0]!.output.match(/(?<=wrong tenant secret on the )\w+/g);
  await expect.poll(() => new Set(logged())).toEqual(new Set(PROTOCOLS));
});
