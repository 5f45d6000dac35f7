// @module-tag search

import { etcdApi } from '@lockstep/adapter-etcd';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { PutRequest } from '../../packages/adapter-etcd/src/gen/rpc.ts';
import { type EtcdTarget, startReference } from '../interop/etcd-targets.ts';
import { Cluster } from '../support/cluster.ts';
import { Etcd } from '../support/etcd.ts';
import { residentMebibytes } from '../support/process-figures.ts';
import { isLong } from '../support/rounds.ts';
import { testsWith } from '../support/tools.ts';

/** LOCKSTEP_SCALE takes a part of them: 0.1 is a quick look. */
const KEYS = 1_000_000 * Number(process.env.LOCKSTEP_SCALE ?? 1);
const REVISIONS = 3;
const VALUE_BYTES = 256;
const KEYS_PER_TXN = 100;
const AT_ONCE = 16;

/** Writes every key once more, each with another value. */
async function writeAll(etcd: Etcd, revision: number): Promise<void> {
  const empty = PutRequest.decode(new Uint8Array(0));
  const value = Buffer.alloc(VALUE_BYTES, `${revision} `);
  let next = 0;
  const write = async (): Promise<void> => {
    while (next < KEYS) {
      const first = next;
      next += KEYS_PER_TXN;
      const success = Array.from({ length: KEYS_PER_TXN }, (_, i) => {
        const key = Buffer.from(`/registry/things/${String(first + i).padStart(9, '0')}`);
        return { requestPut: { ...empty, key, value } };
      });
      await etcd.call(etcdApi.KV.txn, { success }, 120_000);
    }
  };
  await Promise.all(Array.from({ length: AT_ONCE }, write));
}

async function fill(port: number, pid: number): Promise<number> {
  const etcd = new Etcd(port);
  for (let revision = 1; revision <= REVISIONS; revision++) await writeAll(etcd, revision);
  const resident = residentMebibytes(pid);
  etcd.close();
  return resident;
}

/** Takes minutes: part of the long run. */
describe.runIf(isLong && testsWith('etcd'))(`${KEYS} keys with ${REVISIONS} revisions each`, () => {
  let cluster: Cluster;
  let reference: EtcdTarget;
  beforeAll(async () => {
    cluster = await Cluster.start(1);
    reference = await startReference();
  });
  afterAll(async () => {
    await reference?.close();
    await cluster?.stop();
  });

  it('take at most twice the memory that etcd takes', async () => {
    const member = await cluster.leader();
    const ours = await fill(member.ports.etcd, member.pid!);
    const theirs = await fill(Number(reference.endpoints.split(':')[1]), reference.pid!);
    console.log(`Lockstep ${ours.toFixed(0)} MiB, etcd ${theirs.toFixed(0)} MiB`);
    expect(ours).toBeLessThan(2 * theirs);
  }, 1_800_000);
});
