// @module-tag change

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { KeyValue } from '../src/gen/kv.ts';
import { KV } from '../src/wire/api.ts';
import { b, EtcdFixture } from './etcd-fixture.ts';

let server: EtcdFixture;
const ROWS = 500;
const all = { key: b('k'), rangeEnd: b('l') };

beforeAll(async () => {
  server = await EtcdFixture.open();
  const value = Buffer.alloc(10_000, 'x');
  const keys = Array.from({ length: ROWS }, (_, i) => b(`k${String(i).padStart(4, '0')}`));
  await Promise.all(keys.map((key) => server.call(KV.put, { key, value })));
});
afterAll(() => server.close());

const rows = (kvs: readonly KeyValue[]): string[] =>
  kvs.map(({ key, modRevision, value }) => `${key} ${modRevision} ${value.length}`);

describe('a streamed range', () => {
  it('comes in parts that together are the answer of Range', async () => {
    const whole = await server.call(KV.range, all);
    const received = await server.rangeParts(all);
    expect(received.length).toBeGreaterThan(3);
    expect(received[0]?.kvs).toHaveLength(10);
    expect(received.flatMap(({ kvs }) => rows(kvs))).toEqual(rows(whole.kvs));
    const last = received.pop()!;
    expect([last.header, last.count, last.more]).toEqual([whole.header, ROWS, false]);
    expect(received.every(({ header, count }) => header === undefined && count === 0)).toBe(true);
  });

  it('shows the store as it was at the first part', async () => {
    const { header, kvs } = await server.call(KV.range, all);
    const writes: Promise<unknown>[] = [];
    const received = await server.rangeParts(all, () => {
      writes.push(server.call(KV.put, { key: b('k0499'), value: b('new') }));
    });
    expect(received.at(-1)?.header?.revision).toBe(header?.revision);
    expect(rows(received.at(-1)!.kvs).at(-1)).toEqual(rows(kvs).at(-1));
    await Promise.all(writes);
  });

  it('reads superseded versions part by part, up to the limit', async () => {
    const { header, kvs } = await server.call(KV.range, { ...all, limit: 200 });
    await Promise.all(kvs.map(({ key }) => server.call(KV.put, { key, value: b('new') })));
    const received = await server.rangeParts({ ...all, limit: 200, revision: header!.revision });
    expect(received.flatMap((part) => rows(part.kvs))).toEqual(rows(kvs));
    expect([received.at(-1)?.count, received.at(-1)?.more]).toEqual([ROWS, true]);
  });

  it('says that there is more when the last part of a page has a superseded version', async () => {
    const { header, kvs } = await server.call(KV.range, { ...all, limit: 20 });
    await server.call(KV.put, { key: kvs[15]!.key, value: b('newer') });
    const received = await server.rangeParts({ ...all, limit: 20, revision: header!.revision });
    expect(received.flatMap((part) => rows(part.kvs))).toEqual(rows(kvs));
    expect(received.at(-1)?.more).toBe(true);
  });
});
