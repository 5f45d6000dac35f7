// @module-tag change

import type { ServiceError } from '@grpc/grpc-js';
import { encodeRaiseFeatureLevel, encodeSetOption } from '@lockstep/state-machine';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Compare, RequestOp } from '../src/gen/rpc.ts';
import { Compare_CompareResult, Compare_CompareTarget } from '../src/gen/rpc.ts';
import { checkTxn } from '../src/services/request.ts';
import { KV } from '../src/wire/api.ts';
import { b, EtcdFixture } from './etcd-fixture.ts';

const EMPTY = new Uint8Array(0);
const put = (key: string, value = '', more: object = {}): RequestOp => ({
  requestPut: { ...KV.put.request.decode(EMPTY), key: b(key), value: b(value), ...more },
});
const del = (key: string, rangeEnd = ''): RequestOp => ({
  requestDeleteRange: { key: b(key), rangeEnd: b(rangeEnd), prevKv: false },
});
const range = (key: string, more: object = {}): RequestOp => ({
  requestRange: { ...KV.range.request.decode(EMPTY), key: b(key), ...more },
});
const everything = { rangeEnd: Buffer.from([0]) };

/** Operations in transactions in transactions: each level within its limit, the product large. */
function nest(
  widths: readonly number[],
  leaf: (n: number) => RequestOp,
  compare: Compare[] = [],
): RequestOp[] {
  let n = 0;
  const level = (depth: number): RequestOp[] =>
    Array.from({ length: widths[depth]! }, () =>
      depth === widths.length - 1
        ? leaf(n++)
        : { requestTxn: { compare, success: level(depth + 1), failure: [] } },
    );
  return level(0);
}

const ETCD_LIMIT = '3 etcdserver: too many operations in txn request';
const TOO_MANY = `${ETCD_LIMIT}: it reads or writes too many keys; split it, or raise the cluster option transaction-steps`;

describe('the budget of a transaction', () => {
  let server: EtcdFixture;
  const refusal = (success: RequestOp[], compare: Compare[] = []) =>
    server.refusal(KV.txn, { compare, success });

  beforeAll(async () => {
    server = await EtcdFixture.open();
    for (let i = 0; i < 20; i++) {
      await server.call(KV.txn, { success: nest([10, 10], (n) => put(`k/${i}/${n}`)) });
    }
    await server.call(KV.put, { key: b('large'), value: b('x'.repeat(1_000_000)) });
  });
  afterAll(() => server.close());

  it('bounds nested reads, which are answered from local state', async () => {
    const before = server.replica.state.revision;
    expect(await refusal(nest([30, 30], () => range('k', { rangeEnd: b('l') })))).toBe(TOO_MANY);
    expect(await refusal(nest([30, 30], () => range('large')))).toBe(TOO_MANY);
    expect(server.replica.state.revision).toBe(before);
    expect(await refusal(nest([6, 6], () => range('k', { rangeEnd: b('l') })))).toBe('no error');
  });

  it('does not even read a million empty comparisons', async () => {
    const comparisons = Buffer.alloc(2_000_000);
    for (let at = 0; at < comparisons.length; at += 2) comparisons[at] = 0x0a;
    const error = await new Promise<ServiceError | null>((resolve) =>
      server.client.makeUnaryRequest(
        KV.txn.path,
        (bytes) => bytes,
        (bytes) => bytes,
        comparisons,
        resolve,
      ),
    );
    expect(`${error?.code} ${error?.details}`).toBe(ETCD_LIMIT);
    await server.call(KV.put, { key: b('alive') });
  });

  it('bounds reads beside a write, and then nothing is written', async () => {
    const before = server.replica.state.revision;
    const reads = nest([30, 30], () => range('k', { rangeEnd: b('l') }));
    expect(await refusal([put('written'), ...reads])).toBe(TOO_MANY);
    expect(await refusal([put('written'), ...nest([30, 30], () => range('large'))])).toBe(TOO_MANY);
    expect(server.replica.state.revision).toBe(before);
    const found = await server.call(KV.range, { key: b('written') });
    expect(found.count).toBe(0);
  });

  it('bounds reads of former revisions, whose values lie on disk', async () => {
    const { revision } = server.replica.state;
    await server.call(KV.put, { key: b('large'), value: b('y') });
    const reads = nest([60, 60], () => range('large', { revision }));
    expect(await refusal(reads)).toBe(TOO_MANY);
  });

  it('bounds comparisons over ranges', async () => {
    const compare = Array.from({ length: 40 }, () => ({
      result: Compare_CompareResult.GREATER,
      target: Compare_CompareTarget.VERSION,
      key: b('k'),
      rangeEnd: b('l'),
      version: 0,
    }));
    const success = nest([30, 1], (n) => put(`c${n}`), compare);
    expect(await refusal(success)).toBe(TOO_MANY);
    expect(await refusal(nest([2, 1], (n) => put(`c${n}`), compare))).toBe('no error');
  });

  it('bounds what is deleted and put', async () => {
    const before = server.replica.state.revision;
    const keepers = (n: number) => (n % 2 ? put('large', '', { ignoreValue: true }) : del(`z${n}`));
    expect(await refusal(nest([24, 24, 24], (n) => put(`many${n}`)))).toMatch(
      /^3 .* raise --max-txn-ops$/,
    );
    expect(await refusal([put('x'), ...nest([100, 1], () => del('z', '\0'))])).toBe('no error');
    expect(server.replica.state.revision).toBe(before + 1);
    expect(await refusal(nest([60, 60], keepers))).not.toBe('no error');
  });

  it('is not what a plain request of one operation has', async () => {
    const { count } = await server.call(KV.range, { key: b('k'), ...everything });
    expect(count).toBeGreaterThan(2000);
  });
});

describe('the search for keys put twice', () => {
  const check = (success: RequestOp[]) => checkTxn({ compare: [], success, failure: [] }, 128);

  it('gives up a transaction that would take it seconds', () => {
    const mixed = (n: number) => (n % 2 ? put(`p${n}`) : del(`d${n}`));
    expect(check(nest([42, 43, 43], mixed))).toBe('TOO_MANY_OPERATIONS');
    expect(check(nest([20, 20, 20], mixed))).toBeUndefined();
  });

  it('finds a key among ranges that enclose, precede and follow it', () => {
    const ranges = [del('a', 'c'), del('b', 'z'), del('x', 'y'), del('zz', 'zzz')];
    for (const inside of ['a', 'b', 'm', 'xx', 'y', 'zz', 'zzy']) {
      expect(check([...ranges, put(inside)])).toBe('DUPLICATE_KEY');
    }
    for (const outside of ['A', 'z', 'zy', 'zzz', '~']) {
      expect(check([...ranges, put(outside)])).toBeUndefined();
    }
  });

  it('lets the branches of a nested transaction put one key, and nothing after them', () => {
    const requestTxn = { compare: [], success: [put('a')], failure: [put('a')] };
    expect(check([{ requestTxn }])).toBeUndefined();
    expect(check([{ requestTxn }, put('a')])).toBe('DUPLICATE_KEY');
    expect(check([{ requestTxn }, { requestTxn }])).toBe('DUPLICATE_KEY');
  });
});

it('counts the bytes of long keys from feature level 2 on', async () => {
  const server = await EtcdFixture.open({ featureLevel: 2 });
  await server.call(KV.txn, { success: [put('a'), put('k'.repeat(1_000_000))] });
  // One row more than the limit is taken, and never sent.
  const success = nest([100], () => range('a', { ...everything, limit: 1 }));
  expect(await server.refusal(KV.txn, { success })).toBe('no error');
  server.replica.submit(encodeRaiseFeatureLevel(2));
  await server.call(KV.put, { key: b('a') });
  expect(await server.refusal(KV.txn, { success })).toBe(TOO_MANY);
  await server.close();
});

describe('large ranges in a transaction', () => {
  const prefix = { rangeEnd: b('l') };
  const fill = async (server: EtcdFixture, count: number) => {
    for (let from = 0; from < count; from += 2500) {
      await server.call(KV.txn, { success: nest([50, 50], (n) => put(`k${from + n}`)) });
    }
  };
  const raise = async (server: EtcdFixture, level: number) => {
    server.replica.submit(encodeRaiseFeatureLevel(level));
    await server.call(KV.put, { key: b('a') });
  };

  it('work at the defaults as they do in etcd', async () => {
    const server = await EtcdFixture.open({ featureLevel: 3 });
    await raise(server, 2);
    await raise(server, 3);
    await fill(server, 200_000);
    const { revision } = server.replica.state;
    await fill(server, 2500);
    const read = async (more: object, ...writes: RequestOp[]) => {
      const { responses } = await server.call(KV.txn, {
        success: [range('k', { ...prefix, ...more }), ...writes],
      });
      return [responses[0]!.responseRange!.count, responses[0]!.responseRange!.kvs.length];
    };
    expect(await read({ keysOnly: true })).toEqual([200_000, 200_000]);
    for (const writes of [[], [put('a')]]) {
      expect(await read({ sortOrder: 2, sortTarget: 3, limit: 5 }, ...writes)).toEqual([
        200_000, 5,
      ]);
    }
    const old = Array.from({ length: 1500 }, (_, n) => `old${n}`);
    await server.call(KV.txn, { success: nest([30, 50], (n) => put(old[n]!, 'before')) });
    await server.call(KV.deleteRange, { key: b('old'), rangeEnd: b('p') });
    const before = { key: b('old'), rangeEnd: b('p'), revision: revision + 3 };
    expect(await read(before, put('a'))).toEqual([1500, 1500]);
    const { responses } = await server.call(KV.txn, {
      success: [range('k', { ...prefix, countOnly: true }), del('k', 'l')],
    });
    expect(responses[1]!.responseDeleteRange!.deleted).toBe(200_000);
    await server.close();
  });

  it('are free twice from feature level 3 on, and before that apply as they did', async () => {
    const server = await EtcdFixture.open({ featureLevel: 3 });
    await raise(server, 2);
    await fill(server, 2500);
    server.replica.submit(encodeSetOption('transaction-steps', 15_000));
    const scans = (count: number) =>
      server.refusal(KV.txn, { success: [put('a'), ...nest([count], () => range('k', prefix))] });
    expect(await scans(1)).toBe(TOO_MANY);
    expect(await server.refusal(KV.txn, { success: [del('k', 'l')] })).toBe(TOO_MANY);
    await raise(server, 3);
    expect([await scans(2), await scans(3)]).toEqual(['no error', TOO_MANY]);
    await server.close();
  });
});

it.each([
  [8, TOO_MANY],
  [9, 'no error'],
])('at level %i, as many puts as --max-txn-ops allows get: %s', async (featureLevel, result) => {
  const server = await EtcdFixture.open({ featureLevel });
  server.replica.submit(encodeRaiseFeatureLevel(featureLevel));
  server.replica.submit(encodeSetOption('transaction-steps', 10_000));
  const refusal = await server.refusal(KV.txn, { success: nest([128], (n) => put(`k${n}`)) });
  await server.close();
  expect(refusal).toBe(result);
});
