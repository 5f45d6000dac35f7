// @module-tag release

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import type { TenantList, TenantRequest } from '../../packages/admin/src/api.ts';
import { askAsAdmin } from '../support/as-admin.ts';
import { Cluster, MAIN } from '../support/cluster.ts';
import { restoring } from '../support/restore.ts';
import { addTenant, changeTenant } from '../support/tenants.ts';
import { until } from '../support/until.ts';

const MIB = 1024 * 1024;
const FLAGS = ['etcd', 'zookeeper', 'redis'].flatMap((name) => [`--listen-${name}`, 'none']);
let cluster: Cluster;
let admin: string;

/** Resolves to what it printed, after `failed: ` if its exit code is not 0. */
const lockstep = (line: string, env = {}): Promise<string> =>
  promisify(execFile)(process.execPath, [MAIN, ...line.split(' '), '--admin', admin], { env }).then(
    ({ stdout }) => stdout,
    ({ stderr }) => `failed: ${stderr}`,
  );

const list = async (at = admin): Promise<TenantList> =>
  (await askAsAdmin(`http://${at}/api/tenants`)).json();

beforeAll(async () => {
  cluster = await Cluster.start(1, [...FLAGS, '--quota-backend-bytes', String(100 * MIB)]);
  admin = `127.0.0.1:${cluster.members[0]!.ports.admin}`;
  await until(async () => (await list()).capacityBytes === 80 * MIB, 60_000);
  for (const key of ['old/a', 'base/a']) await lockstep(`put ${key} ${'x'.repeat(50_000)}`);
  await addTenant(admin, 'base', { quotaBytes: 60 * MIB, certificates: ['worker'] });
});
afterAll(() => cluster?.stop());

it('adds, shows, changes and removes a tenant, and audits each step', async () => {
  const added = JSON.parse(await lockstep('tenant add old --quota 1MiB --reason moving -o json'));
  expect(added).toMatchObject({ name: 'old', secret: expect.stringMatching(/^lst_\w{40}$/) });
  expect(added.usedBytes).toBeGreaterThan(50_000);
  // The administrator's shell may well have the new secret by now.
  const env = { LOCKSTEP_SECRET: added.secret };
  const changed = await lockstep(
    'tenant set old --quota 2MB --add-prefix zookeeper=/legacy --add-read-prefix etcd=base/',
    env,
  );
  expect(changed).toMatch(/^quota +1\.9 MiB \(2 % used\)$/m);
  expect(changed).toMatch(/^zookeeper +\/old\/ {2}\/legacy\/$/m);
  expect(changed).toMatch(/^etcd .* base\/ \(read-only\)$/m);
  expect(await lockstep('tenant secret add old')).toMatch(/export LOCKSTEP_SECRET=lst_\w{40}$/m);
  expect(await lockstep(`tenant secret revoke old ${added.secretId}`)).toContain('It has 1 left');
  expect(await lockstep('tenant show old')).toMatch(/^secrets +id \d+ \(added [\d-]+\)$/m);
  expect(await lockstep('tenant list')).toMatch(/base .*60 MiB.*old .*1\.9 MiB.*auth enable/s);
  expect(await lockstep('tenant remove old')).toMatch(/^Removed the tenant old\. Its data stays/);
  const { output } = cluster.members[0]!;
  expect(output).toContain('add tenant "old quotaBytes=1048576" by 127.0.0.1; reason: "moving"');
  for (const act of ['change', 'add a secret to', 'revoke a secret of', 'remove']) {
    expect(output).toContain(`Audit: ${act} tenant "old`);
  }
  expect(output).not.toContain('lst_');
});

it('gives a tenant a Redis database, whose keys no other tenant reads at the admin port', async () => {
  await lockstep('put kept v --protocol redis/3');
  expect(await lockstep('tenant add own --redis-database 3')).toMatch(/^failed: .*--adopt-keys/s);
  const added = await lockstep('tenant add own --redis-database 3 --adopt-keys');
  expect(added).toMatch(/^redis +all of database 3/m);
  const near = await lockstep('tenant add near');
  await lockstep('put near:k v --protocol redis/3');
  for (const path of ['keys?protocol=redis/3&prefix=near:', 'key?protocol=redis/3&key=near:k']) {
    const shown = [added, near].map(async (printed) => {
      const headers = { authorization: `Bearer ${/lst_\w+/.exec(printed)}` };
      const reply = await fetch(`http://${admin}/api/${path}`, { headers });
      return reply.ok && (await reply.text()).includes('near:k');
    });
    expect(await Promise.all(shown), path).toEqual([true, false]);
  }
  for (const name of ['own', 'near']) await changeTenant(admin, { action: 'remove', name });
});

const prefix = (protocol: string, text: string) => ({ addPrefixes: [{ protocol, prefix: text }] });

it.each<[string, object, RegExp]>([
  ['base', {}, /^409 .*already exists/],
  ['Pay', {}, /^400 .*not a valid tenant name/],
  ['lock', {}, /^400 .*reserved/],
  ['new', prefix('etcd', 'base/x'), /^409 .*'base\/x' overlaps 'base\/' of tenant base/],
  ['new', prefix('consul', 'ba'), /^409 .*'ba' overlaps 'base\/' of tenant base/],
  ['new', prefix('etcd', 'new/x'), /^409 .*own prefix/],
  ['new', prefix('etcd', ''), /^400 .*every name/],
  ['new', prefix('redis', 'jobs:*'), /^400 .*wildcard/],
  ['new', prefix('zookeeper', '/'), /^400 .*a path below/],
  ['new', prefix('zookeeper', '/a//b'), /^400 .*a path below/],
  ['new', prefix('nats', 'a'), /^400 .*the protocols are consul, etcd, redis, zookeeper/],
  ['new', { addCertificates: ['worker'] }, /^409 .*belongs to tenant base/],
  ['new', { addCertificates: 'worker' }, /^400 .*must be a list/],
  ['new', { quotaBytes: 21 * MIB }, /^409 .*add up to 81 MiB.*holds 80 MiB.*at most 20 MiB/],
  ['new', { quotaBytes: -1 }, /^400 .*whole number/],
  ['new', { quota: 1 }, /^400 .*'quota' is unknown/],
  ['new', { quotaBytes: 40_000, ...prefix('etcd', 'old/') }, /^409 .*is below the 49\.\d KiB/],
  ['base', { action: 'set', quotaBytes: 40_000 }, /^409 .*is below the/],
  ['base', { action: 'set', removePrefixes: prefix('etcd', 'x').addPrefixes }, /^404 /],
  ['base', { action: 'revoke-secret', secretId: 1 }, /^404 .*has no secret 1/],
  ['new', { action: 'remove' }, /^404 .*there is no tenant 'new'/],
])('refuses %s with %j, and changes nothing', async (name, fields, error) => {
  const before = await list();
  const request = { action: 'add', name, ...fields } as TenantRequest;
  await expect(changeTenant(admin, request)).rejects.toThrow(error);
  expect(await list()).toEqual(before);
});

it("refuses bad flags, and a cluster quota below the tenants' quotas", async () => {
  const [quota, bare, option] = await Promise.all([
    lockstep('tenant add new --quota lots'),
    lockstep('tenant add new --prefix jobs/'),
    lockstep(`option quota-backend-bytes ${70 * MIB}`),
  ]);
  expect(quota).toMatch(/^failed: .*such as 100MiB/);
  expect(bare).toMatch(/^failed: .*PROTOCOL=PREFIX/);
  expect(option).toMatch(/^failed: .*quotas need at least 78643200/);
});

it('a snapshot carries the tenants, their use and the requirement to log in', async () => {
  expect(await lockstep('auth enable')).toContain('Authentication is enabled');
  const file = join(cluster.directory, 'tenants.snapshot');
  expect(await lockstep(`snapshot save ${file}`)).not.toContain('failed');
  const restored = await Cluster.start(1, FLAGS, restoring(file));
  onTestFinished(() => restored.stop());
  const [there, here] = [await list(`127.0.0.1:${restored.members[0]!.ports.admin}`), await list()];
  expect(there).toEqual(here);
  expect(there).toMatchObject({ authEnabled: true, tenants: [{ name: 'base' }] });
  expect(await lockstep('auth disable')).toContain('Authentication is disabled');
  expect(cluster.members[0]!.output).toMatch(
    /enable authentication by.*disable authentication by/s,
  );
});
