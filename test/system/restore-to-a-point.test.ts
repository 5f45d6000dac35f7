// @module-tag release

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { FEATURE_LEVEL_FLOOR } from '@lockstep/model';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { lockstep, lockstepJson } from '../../apps/lockstep/test/run-command.ts';
import { WrittenArchive } from '../../apps/lockstep/test/written-archive.ts';
import { Cluster } from '../support/cluster.ts';
import { closedAddress, freePort } from '../support/ports.ts';
import { restoring } from '../support/restore.ts';
import { until } from '../support/until.ts';
import { body, Op } from '../support/zookeeper.ts';
import { connect, readAll, writeKeys, writeLockAndUsers } from './stored-releases/contents.ts';

const directory = mkdtempSync(join(tmpdir(), 'lockstep-point-'));
const [archive, key] = [join(directory, 'archive'), join(directory, 'key')];
const { publicKey } = await lockstepJson('backup', 'keygen', key);
const consulPort = await freePort();
const CONSUL = `--listen-consul=127.0.0.1:${consulPort}`;
/** Selects the contents. */
const LEVEL = 3;

let cluster: Cluster;
let admin: string;
beforeAll(async () => {
  const backup = ['--backup-to', archive, '--backup-encrypt-to', publicKey];
  cluster = await Cluster.start(1, [
    CONSUL,
    `--max-feature-level=${FEATURE_LEVEL_FLOOR}`,
    ...backup,
  ]);
  admin = `--admin=127.0.0.1:${cluster.members[0].ports.admin}`;
});
afterAll(async () => {
  await cluster.stop();
  rmSync(directory, { recursive: true, force: true });
});

it('an encrypted snapshot is read only with its key', async () => {
  const [file, wrong] = [join(directory, 'snapshot'), join(directory, 'wrong')];
  await lockstep('backup', 'keygen', wrong);
  const save = (to: string) => lockstepJson('snapshot', 'save', file, admin, '--encrypt-to', to);
  await expect(save('age1typo')).rejects.toThrow('not an age public key');
  const { revision } = await save(publicKey);
  expect(readFileSync(file, 'latin1')).toMatch(/^age-encryption.org\/v1\n/);

  const status = (...flags: string[]) => lockstepJson('snapshot', 'status', file, ...flags);
  const restore = (...flags: string[]) =>
    lockstepJson('snapshot', 'restore', file, '--data-dir', join(directory, 'data'), ...flags);
  for (const command of [status, restore]) {
    await expect(command()).rejects.toThrow('is encrypted; pass --decrypt-with');
    await expect(command('--decrypt-with', wrong)).rejects.toThrow('names the wrong key');
  }
  expect(await status('--decrypt-with', key)).toMatchObject({ format: 'lockstep', revision });
  expect(await restore('--decrypt-with', key)).toMatchObject({ revisionBefore: revision });
  writeFileSync(file, readFileSync(file).subarray(0, -1));
  await expect(status('--decrypt-with', key)).rejects.toThrow(`${file} is damaged`);
});

it('`backup list` finds a mistaken deletion, and the second before it is restored', async () => {
  const list = () => lockstepJson('backup', 'list', archive).then(({ clusters }) => clusters[0]);
  await until(async () => (await list().catch(() => undefined))?.ranges.length > 0, 120_000);
  const clients = await connect(cluster.members[0], consulPort);
  onTestFinished(() => clients.close());
  // The log after the snapshot also changes the feature level and the members.
  await writeKeys(clients, 'early', LEVEL);
  await lockstep('upgrade', 'finalize', admin);
  await lockstep('member', 'add', 'n2', '--peer', await closedAddress(), admin);
  await lockstep('member', 'remove', 'n2', admin);
  await writeLockAndUsers(clients, LEVEL);
  await clients.zookeeper.call(Op.create, body.create('/tree', ''));
  const names = [...Array(20).keys()];
  for (const i of names) {
    await clients.call(`SET key:${i} x`);
    await clients.etcd.put(`key/${i}`, 'x');
    await clients.consul('PUT', `kv/key/${i}`, 'x');
    await clients.zookeeper.call(Op.create, body.create(`/tree/${i}`, 'x'));
  }
  const before = await readAll(clients, LEVEL);
  // The second before the mistake must be after the last write.
  const calmAt = Date.now() + 1100;
  await until(() => Date.now() > calmAt, 120_000);

  await clients.call('FLUSHALL');
  await clients.etcd.txn({
    success: [{ requestDeleteRange: { key: Buffer.of(0), rangeEnd: Buffer.of(0), prevKv: false } }],
  });
  await clients.consul('DELETE', 'kv/?recurse');
  const deleted = names.map((i) => clients.zookeeper.call(Op.delete, body.delete(`/tree/${i}`)));
  await Promise.all(deleted);
  const { revision } = (await cluster.members[0].status())!.self;
  await clients.close();
  await until(async () => (await list()).ranges.at(-1).to.revision >= revision, 120_000);
  await cluster.stop();

  const { cluster: name, deletions } = await list();
  const keyspaces = deletions.map(({ keyspace }) => keyspace);
  expect(keyspaces.slice(0, 3)).toEqual([expect.stringContaining('redis'), 'etcd', 'consul']);
  const table = (await lockstep('backup', 'list', archive)).out.split('Large deletions')[1];
  const second = new Date(Date.parse(/\d{4}-.*?Z/.exec(table)![0]) - 1000).toISOString();
  expect((await lockstep('backup', 'verify', archive, '--decrypt-with', key)).code).toBe(0);

  // A successor has issued tokens far above the floor that the clock gives.
  const issued = 9e13;
  await new WrittenArchive(archive).entry(0, issued).snapshot();
  const point = ['--at', second, '--cluster', name, '--decrypt-with', key];
  cluster = await Cluster.start(1, [CONSUL], restoring(archive, ...point));
  const restored = await connect(cluster.members[0], consulPort);
  onTestFinished(() => restored.close());
  expect(await readAll(restored, LEVEL)).toEqual(before);
  expect(await restored.call('LOCK ACQUIRE next worker EX 60')).toBeGreaterThan(issued);
});
