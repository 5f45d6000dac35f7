// Checks that a member has all that an earlier release stored.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { brotliDecompressSync } from 'node:zlib';
import { FEATURE_LEVEL } from '@lockstep/state-machine';
import { expect, onTestFinished } from 'vitest';
import { lockstepJson } from '../../../apps/lockstep/test/run-command.ts';
import { AUTH } from '../../../packages/adapter-etcd/src/wire/api.ts';
import { Cluster, Member } from '../../support/cluster.ts';
import { freePorts } from '../../support/ports.ts';
import type { Release } from '../../support/previous-build.ts';
import { until } from '../../support/until.ts';
import {
  BRIDGED,
  CONSUL_LOCK,
  connect,
  LEASE_SECONDS,
  LOCK,
  PASSWORD,
  PROTOCOLS,
  readAll,
  trackedPrefix,
} from './contents.ts';
import { readChanges, readHistory } from './history.ts';

export const golden = (name: string) => readFileSync(new URL(`golden/${name}`, import.meta.url));

export const [consulPort] = await freePorts(1);
export const CONSUL = `--listen-consul=127.0.0.1:${consulPort}`;

/** The member serves what the old release served, and locks, leases and users still work. */
export async function expectWhole(member: Member, answers: Buffer, level: number): Promise<void> {
  const isUpgraded = async () => (await member.status())?.self.featureLevel === FEATURE_LEVEL;
  await until(isUpgraded, 120_000, () => member.output);
  const clients = await connect(member, consulPort);
  onTestFinished(() => clients.close());
  const { etcd, redis, zookeeper, consul, call } = clients;
  const expected = JSON.parse(answers.toString());
  expect(await readAll(clients, level)).toEqual(expected);

  const { token, leases } = expected;
  const stale = await redis.call(
    'GUARD',
    'HIGH',
    'invoices',
    token - 1,
    'SET',
    'invoice:7',
    'late',
  );
  expect(String(stale)).toContain('FENCED');
  expect(await call(`LOCK ACQUIRE ${LOCK} worker-2 EX 60`)).toBeNull();
  expect(await call(`LOCK RELEASE ${LOCK} worker-1`)).toBe(1);
  expect(await call(`LOCK ACQUIRE ${LOCK} worker-2 EX 60`)).toBeGreaterThan(token);

  expect(leases).toHaveLength(2);
  for (const lease of leases.map(BigInt)) {
    expect((await etcd.timeToLive(lease)).TTL).toBeGreaterThan(LEASE_SECONDS - 3600);
    await etcd.revoke(lease);
  }
  expect((await etcd.prefix('early/leased')).kvs).toEqual([]);

  if (level >= 3) {
    const { ID } = await consul('PUT', 'session/create', '{}');
    const acquire = (key: string) => consul('PUT', `kv/${key}?acquire=${ID}`, 'worker-2');
    expect(await acquire(CONSUL_LOCK)).toBe(false);
    await consul('PUT', `session/destroy/${expected.sessions[0].ID}`);
    expect(await acquire(CONSUL_LOCK)).toBe(true);

    expect(await call(`DEL ${BRIDGED}`)).toBe(1);
    expect((await etcd.prefix(`${BRIDGED}/`)).kvs).toEqual([]);
    expect(await zookeeper.children(`/${BRIDGED}`)).toEqual([]);
    expect(await acquire(`${BRIDGED}/.lock`)).toBe(true);
    expect(await call(`SET ${BRIDGED} worker-3 NX EX 60`)).toBeNull();
  }

  if (level < 2) return;
  expect(await call(`AUTH shop ${PASSWORD}`)).toBe('OK');
  expect(String(await redis.call('GET', 'early:text'))).toContain('NOPERM');
  await etcd.call(AUTH.enable);
  const login = (password: string) => etcd.call(AUTH.authenticate, { name: 'root', password });
  expect((await login(PASSWORD)).token).not.toBe('');
  await expect(login('wrong')).rejects.toThrow('authentication failed');
}

/** Clients' addresses and the cluster's events are not in the log, so a replay cannot supply them. */
async function expectHistory(member: Member, answer: Buffer): Promise<void> {
  await until(
    () => member.healthy(),
    120_000,
    () => member.output,
  );
  const { events, ...rest } = JSON.parse(answer.toString());
  expect(await readHistory(member)).toMatchObject({
    ...rest,
    events: expect.arrayContaining(events),
  });
}

/** The values that a rollback restores were written by the old release, and only to its journal. */
export async function expectRollback(member: Member): Promise<void> {
  for (const protocol of PROTOCOLS) {
    const prefix = trackedPrefix(protocol, 'early');
    const run = (...words: string[]) =>
      lockstepJson(...words, '--protocol', protocol, '--admin', `127.0.0.1:${member.ports.admin}`);
    const { changes } = await run('changes', prefix);
    expect(changes).toHaveLength(3);
    await run('rollback', prefix, '--to', String(changes[2].revision - 1), '--yes');
    expect((await run('get', prefix, '--prefix')).keys).toMatchObject([
      { key: `${prefix}kept`, value: { text: 'Größe' } },
      { key: `${prefix}removed`, value: { text: 'needed' } },
    ]);
  }
}

export function scratch(): string {
  const directory = mkdtempSync(join(tmpdir(), 'lockstep-stored-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

export function unpack(compressed: Buffer): string {
  const directory = scratch();
  const input = brotliDecompressSync(compressed);
  execFileSync('tar', ['-x', '-f', '-', '-C', directory], { input });
  return directory;
}

/** Starts a member on the release's data directory, checks it, and returns it as a cluster. */
export async function openDirectory({ version, featureLevel }: Release): Promise<Cluster> {
  const directory = unpack(golden(`${version}.data.tar.br`));
  const [peer, etcd, zookeeper, redis, admin] = await freePorts(5);
  const ports = { peer, etcd, zookeeper, redis, admin };
  const flags = Object.entries(ports).map(([name, port]) => `--listen-${name}=127.0.0.1:${port}`);
  // The default retention would delete the stored history, which grows older every day.
  flags.push('--history-retention=3650d');
  const member = new Member('n1', ports, ['--data-dir', join(directory, 'n1'), ...flags, CONSUL]);
  const cluster = Cluster.of(directory, [member]);
  member.start();
  onTestFinished(() => cluster.stop());
  if (featureLevel >= 6) await expectHistory(member, golden(`${version}.history.json`));
  if (featureLevel >= 7) {
    const changes = JSON.parse(golden(`${version}.changes.json`).toString());
    expect(await readChanges(member)).toEqual(changes);
  }
  return cluster;
}
