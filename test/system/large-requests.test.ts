// Large requests at real members. Only the long run sends the largest ones.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { KV } from '../../packages/adapter-etcd/src/wire/api.ts';
import { appendSafely, command } from '../support/backup.ts';
import { Cluster, type Member } from '../support/cluster.ts';
import { Etcd } from '../support/etcd.ts';
import { encodeBatch, expectBatch, inMulti, sendBatch } from '../support/redis-batch.ts';
import { restoring } from '../support/restore.ts';
import { isLong } from '../support/rounds.ts';
import { body, Op, ZooKeeper } from '../support/zookeeper.ts';

const MIB = 1024 * 1024;
const TIMEOUT_MS = 900_000;
const PATIENT = ['--request-timeout', '120s'];
const KEYS = Array.from({ length: isLong ? 110_000 : 11_000 }, (_, i) => `key:${i}`);
const valueAt = (key: string): string => key.padEnd(160, key);
const TEXT = '0123456789a'.repeat(((isLong ? 20 : 5) * MIB - 100) / 11);
const MULTI = encodeBatch(inMulti(KEYS.map((key) => ['SET', key, valueAt(key)])));

const adminOf = ({ ports }: Member): string => `--admin=127.0.0.1:${ports.admin}`;

async function start(...args: Parameters<typeof Cluster.start>): Promise<Cluster> {
  const cluster = await Cluster.start(...args);
  onTestFinished(() => cluster.stop());
  return cluster;
}

async function write({ ports }: Member): Promise<void> {
  await expectBatch(ports.redis, MULTI, `*${KEYS.length}\r\n`);
  await expectBatch(ports.redis, encodeBatch([['SET', 'large', TEXT]]), '+OK');
}

async function expectData({ ports }: Member): Promise<void> {
  const replies = await sendBatch(
    ports.redis,
    encodeBatch([
      ['MGET', ...KEYS],
      ['GET', 'large'],
    ]),
  );
  const bulks = [...KEYS.map(valueAt), TEXT].map((text) => `$${text.length}\r\n${text}\r\n`);
  expect(replies === `*${KEYS.length}\r\n${bulks.join('')}`, replies.slice(0, 200)).toBe(true);
}

it('large requests survive a crash', { timeout: TIMEOUT_MS }, async () => {
  const cluster = await start(1, PATIENT);
  const member = cluster.members[0]!;
  await write(member);
  await member.stop();
  member.start();
  await cluster.allHealthy();
  await expectData(member);
});

it.runIf(isLong)(
  'they reach a new member, and survive a restore',
  { timeout: TIMEOUT_MS },
  async () => {
    const directory = mkdtempSync(join(tmpdir(), 'lockstep-large-'));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    const [archive, file] = [join(directory, 'archive'), join(directory, 'snapshot')];
    const cluster = await start(1, [...PATIENT, '--backup-to', archive]);
    const member = cluster.members[0]!;
    // The archive gets its snapshot first, so that a restore replays the requests.
    await appendSafely(member, 'before');
    await write(member);
    await appendSafely(member, 'after');
    expect(await command(['snapshot', 'save', file, adminOf(member)])).toMatchObject({ code: 0 });

    const learner = await cluster.newcomer();
    const add = ['member', 'add', learner.name, '--peer', `127.0.0.1:${learner.peerPort}`];
    expect(await command([...add, adminOf(member)])).toMatchObject({ code: 0 });
    cluster.admit(learner);
    learner.start();
    await cluster.allHealthy();
    expect(learner.output).toMatch(/installed snapshot/i);
    expect(new Set(await cluster.stateHashes()).size).toBe(1);
    await cluster.stop();

    for (const source of [file, archive]) {
      const restored = await start(1, PATIENT, restoring(source));
      await expectData(restored.members[0]!);
      await restored.stop();
    }
  },
);

it.runIf(isLong)(
  'etcd and ZooKeeper take what their highest settings allow',
  { timeout: TIMEOUT_MS },
  async () => {
    const directory = mkdtempSync(join(tmpdir(), 'lockstep-large-'));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    const zoo = join(directory, 'zoo.cfg');
    writeFileSync(zoo, `jute.maxbuffer=${16 * MIB}\n`);
    const flags = [`--max-request-bytes=${32 * MIB}`, '--max-txn-ops=100000', `--zoo-cfg=${zoo}`];
    // These requests are single entries, behind which a busy member's heartbeats wait.
    const cluster = await start(2, [...PATIENT, ...flags, '--election-timeout=10s']);
    const { ports } = await cluster.follower();

    const zookeeper = await ZooKeeper.attach(ports.zookeeper, 40_000);
    onTestFinished(() => zookeeper.close());
    const data = TEXT.slice(0, 16 * MIB - 100);
    expect((await zookeeper.call(Op.create, body.create('/large', data))).error).toBe(0);
    expect((await zookeeper.get('/large'))?.data === data).toBe(true);

    const etcd = new Etcd(ports.etcd);
    onTestFinished(() => etcd.close());
    await etcd.put('large', data + data, 120_000);
    const empty = KV.put.request.decode(new Uint8Array());
    const success = KEYS.slice(0, 100_000).map((key) => ({
      requestPut: { ...empty, key: Buffer.from(key) },
    }));
    expect((await etcd.txn({ success }, 120_000)).responses.length).toBe(100_000);
    expect(new Set(await cluster.stateHashes()).size).toBe(1);
  },
);
