import { MemoryBudget } from '@lockstep/listener';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { AUTH, KV } from '../src/wire/api.ts';
import { PIPELINE } from '../src/wire/pipeline.ts';
import { encodeMessage } from '../src/wire/rpc.ts';
import { b, EtcdFixture } from './etcd-fixture.ts';

let server: EtcdFixture;
beforeAll(async () => {
  server = await EtcdFixture.open({ settings: { bcryptCost: 4 } });
});
afterAll(() => server.close());

const NOTHING = new Uint8Array();
const txnOf = (step: object) =>
  encodeMessage(KV.txn.request, { compare: [], success: [step], failure: [] });
const put = (key: string) =>
  txnOf({ requestPut: { ...KV.put.request.decode(NOTHING), key: b(key) } });

async function opened() {
  const stream = server.stream(PIPELINE);
  expect(await stream.next()).toEqual({ id: 0, keysPerLease: 1024 });
  return stream;
}

it('answers more transactions than it runs at a time, and then ends after a half-close', async () => {
  const stream = await opened();
  for (let id = 1; id <= 300; id++) stream.send({ id, txn: put('k') });
  stream.raw.end();
  for (let id = 1; id <= 300; id++)
    expect(await stream.next()).toEqual({ id, txn: expect.anything(), keysPerLease: 1024 });
  expect(await stream.ended).toMatch(/^0 /);
});

it('sends more large replies than a connection may buffer', async () => {
  await server.call(KV.put, { key: b('large'), value: Buffer.alloc(1_000_000) });
  const stream = await opened();
  const txn = txnOf({ requestRange: { ...KV.range.request.decode(NOTHING), key: b('large') } });
  for (let id = 1; id <= 10; id++) stream.send({ id, txn });
  for (let id = 1; id <= 10; id++) expect((await stream.next()).txn!.length).toBeGreaterThan(1e6);
  stream.cancel();
});

it('charges unread replies to the memory that all connections share', async () => {
  const hold = vi.spyOn(MemoryBudget.prototype, 'hold');
  onTestFinished(() => hold.mockRestore());
  const stream = await opened();
  const txn = txnOf({ requestRange: { ...KV.range.request.decode(NOTHING), key: b('large') } });
  stream.send({ id: 1, txn });
  await stream.next();
  const charge = hold.mock.calls.findIndex(([, bytes]) => bytes > 1e6);
  expect(charge).not.toBe(-1);
  await expect.poll(() => hold.mock.contexts[charge].bytes).toBe(0);
  stream.cancel();
});

it('refuses an invalid transaction alone, and ends at an oversized one', async () => {
  const stream = await opened();
  stream.send({ id: 1, txn: Buffer.from([0x12, 0x7f]) });
  stream.send({ id: 2, txn: put('') });
  expect(await stream.next()).toMatchObject({ id: 1, code: 13 });
  expect(await stream.next()).toEqual({
    id: 2,
    code: 3,
    message: 'etcdserver: key is not provided',
    keysPerLease: 1024,
  });
  stream.send({ id: 3, txn: put('k'.repeat(17_000)) });
  expect(await stream.ended).toMatch(/^8 /);
});

it('authorizes each transaction, also on a stream from before `auth enable`', async () => {
  const stream = await opened();
  await server.call(AUTH.userAdd, { name: 'root', password: 'r' });
  await server.call(AUTH.userGrantRole, { user: 'root', role: 'root' });
  await server.call(AUTH.enable);
  stream.send({ id: 1, txn: put('k') });
  expect(await stream.next()).toMatchObject({ message: 'etcdserver: user name is empty' });
  stream.cancel();
});
