import { Metadata } from '@grpc/grpc-js';
import { submitted } from '@lockstep/replica';
import { encodeRaiseFeatureLevel, FEATURE_LEVEL } from '@lockstep/state-machine';
import { addTenant } from '@lockstep/tenants/testing';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { WorkRunner } from '../src/index.ts';
import { KV, LEASE } from '../src/wire/api.ts';
import { CHECK_OFFER } from '../src/wire/check-offer.ts';
import { b, EtcdFixture } from './etcd-fixture.ts';

const QUOTA_BYTES = 2 * 2 ** 20;
const pay = new Metadata();
let server: EtcdFixture;
let runner: WorkRunner;
let tenant: number;

beforeAll(async () => {
  server = await EtcdFixture.open({ featureLevel: FEATURE_LEVEL });
  await submitted(server.replica, encodeRaiseFeatureLevel(FEATURE_LEVEL));
  const prefixes = [{ space: 'etcd', prefix: 'old.job/', isReadOnly: false }];
  const added = await addTenant(server.replica, 'pay', { prefixes, quotaBytes: QUOTA_BYTES });
  pay.set('token', added.secret);
  tenant = added.id;
  await server.call(KV.put, { key: b('pay/mail/last') }, pay);
  runner = new WorkRunner(server);
});
afterAll(() => {
  runner.close(() => undefined);
  return server.close();
});

function check(at: EtcdFixture, key: string, offer: object, who?: Metadata) {
  const put = { ...KV.put.request.decode(b('')), key: b(key), value: b(JSON.stringify(offer)) };
  return at.refusal(CHECK_OFFER, { success: [{ requestPut: put }] }, who);
}

it.each([
  ['pay/report.job/', { every: 1000 }, /^no error$/],
  ['pay/orders.group/', { partitions: 4 }, /^no error$/],
  ['pay/report', { every: 1000 }, /^3 .* NAME.job\/ or NAME.group\//],
  ['pay/report.job/', { every: 999 }, /^3 lockstep: every must be .* not 999$/],
  ['pay/report.job/', { cron: '0 3 * * *', timeZone: 'CST' }, /^3 lockstep: timeZone must be/],
  ['pay/orders.group/', { partitions: 0 }, /^3 lockstep: partitions must be/],
  ['shop/report.job/', { every: 1000 }, /^7 .* write "shop\/report.job\/"$/],
  ['old.job/', { every: 1000 }, /^7 .* write "old\/"$/],
  ['pay/mail.job/', { every: 1000 }, /^9 .* the key "pay\/mail\/last". Move that key/],
  [`${'n'.repeat(1000)}.job/`, { every: 1000 }, /^7 .* the job "n{200}"\.\.\. needs/],
])('checks the offer %s %j', async (key, offer, expected) => {
  expect(await check(server, key, offer, pay)).toMatch(expected);
});

it('checks an offer through the JSON gateway', async () => {
  const url = `http://127.0.0.1:${server.handle.port}/v3/lockstep/checkoffer`;
  const answer = async (every: number) => {
    const [key, value] = ['pay/report.job/', JSON.stringify({ every })].map((text) => btoa(text));
    const body = JSON.stringify({ success: [{ request_put: { key, value } }] });
    const headers = { authorization: `${pay.get('token')[0]}` };
    return (await fetch(url, { method: 'POST', headers, body })).json();
  };
  expect(await answer(1000)).toMatchObject({ succeeded: true });
  expect(await answer(999)).toMatchObject({ code: 3, message: expect.stringContaining('not 999') });
});

it('refuses every offer below its feature level', async () => {
  const old = await EtcdFixture.open();
  expect(await check(old, 'report.job/', { every: 1000 })).toMatch(/^12 .* feature level 12$/);
  await old.close();
});

it('gives no order from a record that has changed meanwhile, and looks again', async () => {
  const { ID: lease } = await server.call(LEASE.grant, { TTL: 600 }, pay);
  const [every, key] = [86_400_000, b('pay/stale.job/record')];
  const record = (after: number) =>
    b(JSON.stringify({ schedule: `every ${every} ms`, after, next: after + every }));
  await server.call(KV.put, { key, value: record(0) }, pay);
  const submit = server.replica.submit.bind(server.replica);
  const held: (() => unknown)[] = [];
  const spy = vi.spyOn(server.replica, 'submit').mockImplementation((...words) => {
    if (!Buffer.from(words[0]).includes('/run/to-a')) return submit(...words);
    held.push(() => submit(...words));
    return undefined as never;
  });
  const value = b(JSON.stringify({ every, missed: 'all' }));
  await server.call(KV.put, { key: b('pay/stale.job/instances/a'), value, lease }, pay);
  await expect.poll(() => held).toHaveLength(1);
  spy.mockRestore();
  await server.call(KV.put, { key, value: record(5 * every) }, pay);
  held[0]!();
  const order = async () => (await server.call(KV.range, { key: b('pay/stale.job/run/to-a') })).kvs;
  await expect.poll(order).toHaveLength(1);
  expect(JSON.parse(`${(await order())[0]!.value}`).due).toBe(6 * every);
});

it("writes no more plans than a tenant's quota holds", async () => {
  const { ID: lease } = await server.call(LEASE.grant, { TTL: 600 }, pay);
  const offer = (name: string, partitions: number) => {
    const value = b(JSON.stringify({ partitions, reports: true }));
    return { ...KV.put.request.decode(b('')), key: b(`${name}.group/instances/a`), value, lease };
  };
  const large = Array.from({ length: 8 }, (_, at) => offer(`pay/large-${at}`, 65_536));
  const success = [...large, offer('pay/small', 1)].map((requestPut) => ({ requestPut }));
  await server.call(KV.txn, { success }, pay);
  const small = { key: b('pay/small.group/plan') };
  await expect.poll(async () => (await server.call(KV.range, small)).count).toBe(1);
  const { bytes } = server.replica.state.tenants!.usageOf(tenant)!;
  expect(bytes).toBeGreaterThan(QUOTA_BYTES / 2);
  expect(bytes).toBeLessThan(QUOTA_BYTES);
});
