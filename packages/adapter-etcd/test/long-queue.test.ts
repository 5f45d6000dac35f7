import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { KV, LEASE } from '../src/wire/api.ts';
import { b, EtcdFixture } from './etcd-fixture.ts';

let server: EtcdFixture;

beforeEach(async () => {
  server = await EtcdFixture.open();
  await server.call(LEASE.grant, { TTL: 60, ID: 1n });
});

afterEach(async () => {
  vi.restoreAllMocks();
  await server.close();
});

/** Sends the transaction of clientv3's Mutex, and says whether it was deferred. */
async function join(lock: string, id: number, lease = 1n) {
  const submit = vi.spyOn(server.replica, 'submit');
  const key = b(`${lock}/${id}`);
  const oldest = { key: b(`${lock}/`), rangeEnd: b(`${lock}0`), sortOrder: 1, sortTarget: 2 };
  const empty = new Uint8Array(0);
  await server.call(KV.txn, {
    compare: [{ key, rangeEnd: b(''), result: 0, target: 1, createRevision: 0 }],
    success: [
      { requestPut: { ...KV.put.request.decode(empty), key, lease } },
      { requestRange: { ...KV.range.request.decode(empty), ...oldest, limit: 1 } },
    ],
  });
  return (submit.mock.lastCall as unknown[])[2];
}

it("only a Mutex's new contender with eight others ahead is deferred", async () => {
  for (let id = 0; id < 8; id++) expect(await join('job', id)).toBe(false);
  expect(await join('job', 8)).toBe(true);
  expect(await join('job', 0)).toBe(false);
  expect(await join('job', 9, 0n)).toBe(false);
  expect(await join('other', 0)).toBe(false);
});
