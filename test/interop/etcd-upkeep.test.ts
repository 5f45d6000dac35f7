// @module-tag release

import { execFileSync } from 'node:child_process';
import { basename } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { TxnRequest } from '../../packages/adapter-etcd/src/gen/rpc.ts';
import { Cluster } from '../support/cluster.ts';
import { Etcd } from '../support/etcd.ts';
import { isLong } from '../support/rounds.ts';
import { readMessage } from './etcd/messages.ts';
import { ETCD, type EtcdTarget, etcdctls, startReference } from './etcd-targets.ts';

/** What operators run against a cluster, with every etcdctl found. */

const clients = etcdctls();
const available = ETCD !== undefined && clients.length > 0;

function putAndRange(revision: number): TxnRequest {
  const success = [
    { request_put: { key: 'key/0', value: 'refused' } },
    { request_range: { key: 'key/1', revision: `${revision}` } },
  ];
  return readMessage('etcdserverpb.TxnRequest', { success }, 0) as TxnRequest;
}

describe.runIf(available || process.env.CI !== undefined)('etcdctl for operators', () => {
  let cluster: Cluster;
  let reference: EtcdTarget;
  let endpoints = '';
  beforeAll(async () => {
    [cluster, reference] = await Promise.all([Cluster.start(3), startReference()]);
    endpoints = cluster.members.map(({ ports }) => `127.0.0.1:${ports.etcd}`).join(',');
  });
  afterAll(async () => {
    await cluster?.stop();
    await reference?.close();
  });

  const run = (etcdctl: string, where: string, ...args: string[]): string =>
    execFileSync(etcdctl, ['--endpoints', where, ...args], {
      encoding: 'utf8',
      stdio: 'pipe',
    });

  it('HashKV is the same on all members, and on an etcd with the same history', async () => {
    const [ours, theirs] = [
      new Etcd(cluster.members[0]!.ports.etcd),
      new Etcd(Number(reference.endpoints.split(':')[1])),
    ];
    const newest = clients.at(-1)!;
    const hashes = (where: string, revision = 0): unknown[] => {
      const rows = run(newest, where, 'endpoint', 'hashkv', '--rev', `${revision}`, '-w', 'json');
      return (JSON.parse(rows) as { HashKV: Record<string, unknown> }[]).map(({ HashKV }) => [
        HashKV.hash,
        HashKV.compact_revision,
      ]);
    };
    const same = async (revision = 0): Promise<void> => {
      // Each member answers for itself.
      await cluster.stateHashes();
      const [expected] = hashes(reference.endpoints, revision);
      expect(hashes(endpoints, revision)).toEqual([expected, expected, expected]);
    };
    const both = async (change: (etcd: Etcd) => Promise<unknown>): Promise<void> => {
      await Promise.all([ours, theirs].map(change));
    };
    await same();
    for (let i = 0; i < 40; i++) await both((etcd) => etcd.put(`key/${i % 7}`, `value ${i}`));
    await both((etcd) => etcd.delete('key/3'));
    await both((etcd) => etcd.put('key/3', ''));
    await both((etcd) => etcd.delete('key/4'));
    await same();
    await same(20);
    await both((etcd) => etcd.compact(30));
    // Not asked of etcd, whose 3.4 may keep the put: its hash is that of a store without it.
    await expect(ours.txn(putAndRange(1000))).rejects.toThrow('is a future revision');
    await expect(ours.txn(putAndRange(29))).rejects.toThrow('has been compacted');
    await same();
    await same(35);
    // The deletion of key/4 stands at the compacted revision.
    await both((etcd) => etcd.compact(44));
    await same();
    await both((etcd) => etcd.put('key/5', 'after'));
    await same();
    await same(45);
    for (let i = 0; i < 7; i++) await both((etcd) => etcd.delete(`key/${i}`));
    await same();
    for (const etcd of [ours, theirs]) etcd.close();
  });

  it.runIf(isLong).each(clients.map((path) => [basename(path), path]))(
    '%s: move-leader',
    async (_, path) => {
      const leader = await cluster.leader();
      const next = cluster.members.find((member) => member !== leader)!;
      const id = run(path, `127.0.0.1:${next.ports.etcd}`, 'endpoint', 'status').split(', ')[1]!;
      expect(run(path, endpoints, 'move-leader', id)).toMatch(
        new RegExp(`^Leadership transferred from \\w+ to ${id}\n$`),
      );
      expect((await cluster.leader()).name).toBe(next.name);
    },
  );

  it.each(clients.map((path) => [basename(path), path]))(
    '%s: defrag, alarms, checks',
    (_, path) => {
      const one = endpoints.split(',')[0]!;
      expect(run(path, endpoints, 'defrag').match(/Finished defragmenting/g)).toHaveLength(3);
      expect(run(path, endpoints, 'alarm', 'list')).toBe('');
      expect(run(path, endpoints, 'alarm', 'disarm')).toBe('');
      expect(run(path, endpoints, 'endpoint', 'status', '-w', 'table')).toContain(one);
      run(path, one, 'put', 'a', 'b');
      const [{ Status }] = JSON.parse(run(path, one, 'endpoint', 'status', '-w', 'json'));
      const { revision } = Status.header;
      const compacted = run(path, one, 'compact', `${revision}`, '--physical');
      expect(compacted.trim()).toBe(`compacted revision ${revision}`);
    },
  );
});
