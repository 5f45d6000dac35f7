// @module-tag release

import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { Cluster, MAIN } from '../support/cluster.ts';
import { Etcd } from '../support/etcd.ts';
import { freePort } from '../support/ports.ts';
import { Redis } from '../support/redis.ts';
import { restoring, startRestored } from '../support/restore.ts';
import { isLong } from '../support/rounds.ts';
import { LOG_IN } from '../support/tenant-clients.ts';
import { addTenant } from '../support/tenants.ts';
import { TOOLS } from '../support/tools.ts';
import { ETCD, ETCD_NEWEST, etcdctls, startReference } from './etcd-targets.ts';

/** What restores a snapshot: etcdctl itself up to 3.5, etcdutl from then on. */
function restorers(): string[] {
  const built = existsSync(TOOLS) ? readdirSync(TOOLS) : [];
  const newest = built.filter((name) => name.startsWith('etcdutl-')).map((n) => join(TOOLS, n));
  return [...etcdctls().filter((path) => path.startsWith('/usr')), ...newest];
}

const clients = etcdctls();
const available = ETCD !== undefined && clients.length > 0;
const withNewest = isLong && (ETCD_NEWEST !== undefined || process.env.CI !== undefined);
const servers = withNewest ? [ETCD, ETCD_NEWEST] : [ETCD];
const LARGE = 'x'.repeat(300_000);

function run(program: string, ...args: string[]): string {
  return execFileSync(program, args, { encoding: 'utf8', stdio: 'pipe' });
}

/** A user and his role, and what etcdctl shows of them. */
function addReader(endpoint: string): void {
  const etcdctl = (...args: string[]) => run(clients[0]!, '--endpoints', endpoint, ...args);
  etcdctl('user', 'add', 'alice:secret');
  etcdctl('role', 'add', 'reader');
  etcdctl('role', 'grant-permission', 'reader', 'read', 'a', 'c');
  etcdctl('user', 'grant-role', 'alice', 'reader');
}

const showReader = (endpoint: string): string =>
  run(clients[0]!, '--endpoints', endpoint, 'user', 'get', 'alice', '--detail');

describe.runIf(available || process.env.CI !== undefined)('a snapshot saved from us', () => {
  const directory = mkdtempSync(join(tmpdir(), 'lockstep-snapshot-'));
  const file = (name: string): string => join(directory, name);
  let cluster: Cluster;
  let lease = 0n;
  let revision = 0;
  let secret = '';

  beforeAll(async () => {
    cluster = await Cluster.start(1);
    const [member] = cluster.members;
    const etcd = new Etcd(member!.ports.etcd);
    lease = await etcd.grant(500);
    for (let i = 0; i < 300; i++) await etcd.put(`key/${i % 200}`, `value ${i}`);
    await etcd.put('large', LARGE);
    await etcd.put('leased', 'x', 10_000, lease);
    await etcd.compact(150);
    await etcd.delete('key/199');
    etcd.close();
    // Another protocol moves the revision on.
    const redis = await Redis.open(member!.ports.redis);
    for (let i = 0; i < 10; i++) await redis.call('SET', 'k', String(i));
    redis.close();
    secret = await addTenant(`127.0.0.1:${member!.ports.admin}`, 'pay');
    revision = (await member!.status())!.self.revision;
    const endpoint = `127.0.0.1:${member!.ports.etcd}`;
    addReader(endpoint);
    clients.forEach((etcdctl, i) => {
      run(etcdctl, '--endpoints', endpoint, 'snapshot', 'save', file(`${i}.db`));
    });
  });
  afterAll(async () => {
    await cluster?.stop();
    rmSync(directory, { recursive: true, force: true });
  });

  const ways = restorers().map((path, i) => [path, ETCD, i] as const);
  if (withNewest) ways.push([restorers().at(-1)!, ETCD_NEWEST, ways.length]);

  it.each(ways)('%s restores it, and %s goes on where we were', async (restorer, program, i) => {
    const saved = file(`${Math.min(i, clients.length - 1)}.db`);
    const status = JSON.parse(run(restorer, 'snapshot', 'status', saved, '-w', 'json'));
    expect(status).toMatchObject({ revision });
    const data = file(`data-${i}`);
    const peer = `http://127.0.0.1:${await freePort()}`;
    const cluster = ['--initial-advertise-peer-urls', peer, '--initial-cluster', `n1=${peer}`];
    run(restorer, 'snapshot', 'restore', saved, '--data-dir', data, '--name', 'n1', ...cluster);
    const flags = ['--data-dir', data, '--listen-peer-urls', peer, ...cluster];
    const server = await startReference(program, flags);
    const again = file(`again-${i}.db`);
    try {
      await expectSameData(Number(server.endpoints.split(':')[1]));
      run(clients[0]!, '--endpoints', server.endpoints, 'snapshot', 'save', again);
    } finally {
      await server.close();
    }
    // Neither file may bring back the state from before etcd revoked the lease.
    for (const path of [again, join(data, 'member/snap/db')]) {
      const contents = run(process.execPath, MAIN, 'snapshot', 'status', path, '--json');
      expect(JSON.parse(contents).keys).toEqual({ etcd: 200 });
    }
  });

  it("gives a restored cluster of ours its tenants and all protocols' data, and renews no lease", async () => {
    const restored = await Cluster.start(1, [], restoring(file('0.db')));
    onTestFinished(() => restored.stop());
    const client = await LOG_IN.zookeeper(restored.members[0]!.ports.zookeeper, 'pay', secret);
    await client.put('x', '1');
    client.close();
    const redis = await Redis.open(restored.members[0]!.ports.redis);
    onTestFinished(() => redis.close());
    expect(String(await redis.call('GET', 'k'))).toBe('9');
    const etcd = new Etcd(restored.members[0]!.ports.etcd);
    onTestFinished(() => etcd.close());
    expect((await etcd.timeToLive(lease)).grantedTTL).toBe(500);
    expect((await etcd.keepAlive(lease)).TTL).toBe(0);
  });

  const expectSameData = async (port: number): Promise<void> => {
    const [theirs, ours] = [new Etcd(port), new Etcd(cluster.members[0]!.ports.etcd)];
    const everything = { key: Buffer.of(0), rangeEnd: Buffer.of(0) };
    const [there, here] = await Promise.all([theirs.range(everything), ours.range(everything)]);
    expect(there.kvs).toEqual(here.kvs);
    expect(there.count).toBe(201);
    expect(there.header?.revision).toBe(revision);
    const before = { ...everything, revision: 200 };
    expect((await theirs.range(before)).kvs).toEqual((await ours.range(before)).kvs);
    const endpoint = `127.0.0.1:${cluster.members[0]!.ports.etcd}`;
    expect(showReader(`127.0.0.1:${port}`)).toBe(showReader(endpoint));
    const left = await theirs.timeToLive(lease);
    expect(left.grantedTTL).toBe(500);
    expect(left.TTL).toBeGreaterThan(400);
    await theirs.revoke(lease);
    expect((await theirs.prefix('leased')).count).toBe(0);
    for (const etcd of [theirs, ours]) etcd.close();
  };
});

describe.runIf(available || process.env.CI !== undefined)('a snapshot of etcd', () => {
  it.each(servers)('makes a cluster of ours with the same keys and leases: %s', async (program) => {
    expect(program).toBeDefined();
    const directory = mkdtempSync(join(tmpdir(), 'lockstep-snapshot-'));
    const saved = join(directory, 'etcd.db');
    const reference = await startReference(program);
    const theirs = new Etcd(Number(reference.endpoints.split(':')[1]));
    const lease = await theirs.grant(500);
    for (let i = 0; i < 300; i++) await theirs.put(`key/${i % 200}`, `value ${i}`);
    await theirs.put('leased', LARGE, 10_000, lease);
    await theirs.compact(100);
    await theirs.delete('key/199');
    addReader(reference.endpoints);
    run(clients[0]!, '--endpoints', reference.endpoints, 'snapshot', 'save', saved);
    const cluster = await startRestored(3, saved);
    const ours = new Etcd(cluster.members[0]!.ports.etcd);
    try {
      const everything = { key: Buffer.of(0), rangeEnd: Buffer.of(0) };
      const [there, here] = await Promise.all([theirs.range(everything), ours.range(everything)]);
      expect(here.kvs).toEqual(there.kvs);
      expect(here.count).toBe(200);
      expect(here.header?.revision).toBeGreaterThan(Number(there.header?.revision) + 2 ** 32);
      expect((await ours.timeToLive(lease)).grantedTTL).toBe(500);
      const endpoint = `127.0.0.1:${cluster.members[0]!.ports.etcd}`;
      expect(showReader(endpoint)).toBe(showReader(reference.endpoints));
      expect((await ours.keepAlive(lease)).TTL).toBe(500);
      await ours.revoke(lease);
      expect((await ours.prefix('leased')).count).toBe(0);
      expect(new Set(await cluster.stateHashes()).size).toBe(1);
    } finally {
      for (const etcd of [theirs, ours]) etcd.close();
      await Promise.all([reference.close(), cluster.stop()]);
      rmSync(directory, { recursive: true, force: true });
    }
  });
});
