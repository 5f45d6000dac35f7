// @module-tag release
// @module-tag first

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { brotliDecompressSync } from 'node:zlib';
import { describe, expect, it, onTestFinished } from 'vitest';
import { lockstep, lockstepJson } from '../../../apps/lockstep/test/run-command.ts';
import { CLUSTER } from '../../../packages/adapter-etcd/src/wire/api.ts';
import { Cluster } from '../../support/cluster.ts';
import { Etcd } from '../../support/etcd.ts';
import { RELEASES } from '../../support/previous-build.ts';
import { restoring } from '../../support/restore.ts';
import {
  consulPort,
  expectRollback,
  expectWhole,
  golden,
  openDirectory,
  scratch,
  unpack,
} from './whole.ts';

async function expectAgreement(cluster: Cluster): Promise<void> {
  expect(new Set(await cluster.stateHashes()).size).toBe(1);
}

async function restore(count: number, source: string, ...more: string[]): Promise<Cluster> {
  const env = (name: string) =>
    name === 'n1' ? { LOCKSTEP_LISTEN_CONSUL: `127.0.0.1:${consulPort}` } : {};
  const cluster = await Cluster.start(count, [], { ...restoring(source, ...more), env });
  onTestFinished(() => cluster.stop());
  return cluster;
}

/** Adds members to a cluster of one, whose record still has the address of the stored run. */
async function grow(cluster: Cluster, count: number): Promise<void> {
  await cluster.allHealthy();
  const { ports } = cluster.members[0];
  const etcd = new Etcd(ports.etcd);
  onTestFinished(() => etcd.close());
  const [{ ID }] = (await etcd.call(CLUSTER.memberList)).members;
  await etcd.call(CLUSTER.memberUpdate, { ID, peerURLs: [`http://127.0.0.1:${ports.peer}`] });
  while (cluster.members.length < count) {
    const member = await cluster.newcomer();
    await etcd.call(CLUSTER.memberAdd, { peerURLs: [`http://127.0.0.1:${member.ports.peer}`] });
    cluster.admit(member);
    member.start();
    await cluster.allHealthy();
  }
}

const ARCHIVES = [
  // Of a cluster that was held at the level before the first release with backups.
  { name: 'archive-1', featureLevel: 3 },
  ...RELEASES.slice(3).map((release) => ({ ...release, name: `${release.version}.archive` })),
];

describe.each([1, 3])('in a cluster of %i', (count) => {
  it.each(RELEASES)('the data directory of $version opens whole', async (release) => {
    const cluster = await openDirectory(release);
    const [member] = cluster.members;
    if (count > 1) await grow(cluster, count);
    await expectWhole(member, golden(`${release.version}.data.json`), release.featureLevel);
    if (count === 1 && release.featureLevel >= 7) await expectRollback(member);
    await expectAgreement(cluster);
  });

  it.each(RELEASES)('the snapshot of $version opens whole', async ({ version, featureLevel }) => {
    const file = join(scratch(), 'snapshot');
    writeFileSync(file, brotliDecompressSync(golden(`${version}.snapshot.br`)));
    const cluster = await restore(count, file);
    await expectWhole(cluster.members[0], golden(`${version}.snapshot.json`), featureLevel);
    await expectAgreement(cluster);
  });

  it.each(ARCHIVES)('$name opens whole, to its recorded hashes', async ({ name, featureLevel }) => {
    const directory = unpack(golden(`${name}.tar.br`));
    const archive = join(directory, 'archive');
    const { clusters } = await lockstepJson('backup', 'list', archive);
    expect(clusters).toMatchObject([{ gaps: [], deletions: [{ keys: 10, keysBefore: 10 }] }]);
    const cluster = await restore(count, archive, '--decrypt-with', join(directory, 'key'));
    await expectWhole(cluster.members[0], golden(`${name}.json`), featureLevel);
    await expectAgreement(cluster);
  });
});

it.each(RELEASES.slice(3))("the archive of $version's stored log verifies", async ({ version }) => {
  const file = new URL(`../stored-logs/golden/${version}.archive.tar.br`, import.meta.url);
  const archive = join(unpack(readFileSync(file)), 'archive');
  expect(await lockstep('backup', 'verify', archive)).toMatchObject({ code: 0 });
});
