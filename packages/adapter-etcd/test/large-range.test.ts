import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { RangeResponse } from '../src/gen/rpc.ts';
import { KV } from '../src/wire/api.ts';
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
