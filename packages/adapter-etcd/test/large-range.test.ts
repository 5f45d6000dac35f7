// @module-tag change

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type RangeRequest, type RangeResponse, TxnResponse } from '../src/gen/rpc.ts';
import { PinnedRange } from '../src/services/pinned-range.ts';
import { KV } from '../src/wire/api.ts';
import { keyRange } from '../src/wire/key-range.ts';
import { encodeMessage } from '../src/wire/rpc.ts';
import { b, EtcdFixture } from './etcd-fixture.ts';

let server: EtcdFixture;
const KEYS = 9000;
const all = { key: b('k'), rangeEnd: b('l') };
const last = b(`k${KEYS - 1}`);

beforeAll(async () => {
  server = await EtcdFixture.open({ settings: { txnOperationsMax: 1000 } });
  const put = { value: b('old'), lease: 0n, prevKv: false, ignoreValue: false, ignoreLease: false };
  for (let first = 0; first < KEYS; first += 1000) {
    const keys = Array.from({ length: 1000 }, (_, i) =>
      b(`k${String(first + i).padStart(4, '0')}`),
    );
    const success = keys.map((key) => ({ requestPut: { ...put, key } }));
    await server.call(KV.txn, { compare: [], success, failure: [] });
  }
});
afterAll(() => server.close());

const rows = ({ kvs }: RangeResponse): string[] =>
  kvs.map(({ key, value, modRevision }) => `${key} ${value} ${modRevision}`);

const bytesOf = (response: TxnResponse): Buffer => encodeMessage(TxnResponse, response);

describe('a range of thousands of keys', () => {
  it('is the same as its pages', async () => {
    const whole = await server.call(KV.range, all);
    const pages: string[] = [];
    for (let key = all.key; ; key = b(`${pages.at(-1)!.split(' ')[0]}\0`)) {
      const page = await server.call(KV.range, { ...all, key, limit: 1000 });
      pages.push(...rows(page));
      if (!page.more) break;
    }
    expect(rows(whole)).toEqual(pages);
    expect([whole.count, whole.more, whole.header!.revision]).toEqual([KEYS, false, 10]);
    const most = await server.call(KV.range, { ...all, limit: 8500 });
    expect(rows(most)).toEqual(pages.slice(0, 8500));
    expect([most.count, most.more]).toEqual([KEYS, true]);
  });

  // A transaction with a second branch selects in one step, with other code.
  it.each<Partial<RangeRequest>>([
    { countOnly: true },
    { limit: 5 },
    { keysOnly: true, minModRevision: 4 },
    { sortTarget: 2, sortOrder: 2, limit: 3 },
    { sortTarget: 3, sortOrder: 2 },
    { sortOrder: 2, limit: 2000 },
    { revision: 8, maxCreateRevision: 6, limit: 4500 },
    { revision: 8, limit: 10, sortOrder: 2 },
  ])('is the same as in a transaction: %o', async (options) => {
    const requestRange = { ...KV.range.request.decode(b('')), ...all, ...options };
    const success = [{ requestRange }];
    const inOneStep = await server.call(KV.txn, { success, failure: success });
    const expected = inOneStep.responses[0]!.responseRange!;
    const alone = await server.call(KV.txn, { success });
    expect(bytesOf(alone).equals(bytesOf(inOneStep))).toBe(true);
    const actual = await server.call(KV.range, requestRange);
    expect([actual.count, actual.more]).toEqual([expected.count, expected.more]);
    expect(rows(actual).join()).toBe(rows(expected).join());
  });

  it('is the same in JSON', async () => {
    const body = JSON.stringify({ key: btoa('k'), range_end: btoa('l') });
    const url = `http://127.0.0.1:${server.handle.port}/v3/kv/range`;
    const json = await (await fetch(url, { method: 'POST', body })).json();
    const { kvs, count } = json as { kvs: { key: string }[]; count: string };
    const expected = (await server.call(KV.range, all)).kvs.map(({ key }) => `${key}`);
    expect([count, kvs.map(({ key }) => atob(key)).join()]).toEqual([`${KEYS}`, expected.join()]);
  });

  it('holds up nobody, and shows one revision whatever is written meanwhile', async () => {
    const answers: RangeResponse[] = [];
    const whole = server.call(KV.range, all).then((response) => answers.push(response));
    const written: number[] = [];
    while (answers.length === 0) {
      const { header } = await server.call(KV.put, { key: last, value: b('new') });
      written.push(header!.revision);
    }
    await whole;
    const [{ header, kvs }] = answers as [RangeResponse];
    const { revision } = header!;
    expect(written.filter((each) => each > revision)).not.toEqual([]);
    const seen = written.filter((each) => each <= revision).at(-1) ?? 10;
    expect(kvs.at(-1)!.modRevision).toBe(seen);
  });
});

it('a pinned range shows its first state through puts, deletes and compactions', async () => {
  const expected = rows(await server.call(KV.range, all));
  const pinned = new PinnedRange(server.replica, keyRange('k', 'l'));
  const seen: string[] = [];
  for (let page = 0; !pinned.isDone; page++) {
    const from = String(page * 1100 + 300).padStart(4, '0');
    await server.call(KV.put, { key: b(`k${from}new`) });
    await server.call(KV.put, { key: b(`k${from}`), value: b('changed') });
    const gone = { key: b(`k${page}5`), rangeEnd: b(`k${page + 1}3`) };
    const { header } = await server.call(KV.deleteRange, gone);
    await server.call(KV.compact, { revision: header!.revision });
    for (const { key, record } of pinned.page(500)) seen.push(`${key} ${record!.modRevision}`);
  }
  pinned.close();
  expect(seen.join()).toBe(expected.map((row) => row.replace(/ \w+ /, ' ')).join());
});
