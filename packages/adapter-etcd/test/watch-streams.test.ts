// @module-tag change

import { Metadata } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { WatchCreateRequest, WatchRequest, WatchResponse } from '../src/gen/rpc.ts';
import { KV, WATCH } from '../src/wire/api.ts';
import { b, createWatch, EtcdFixture, type TestStream } from './etcd-fixture.ts';

let server: EtcdFixture;
let stream: TestStream<WatchRequest, WatchResponse>;

beforeEach(async () => {
  server = await EtcdFixture.open({
    settings: { watchProgressIntervalMs: 150 },
    metrics: (done) => done(undefined, ''),
  });
  stream = server.stream(WATCH.watch);
});

afterEach(async () => {
  stream.cancel();
  await server.close();
});

const create = (fields: Partial<WatchCreateRequest>): void => stream.send(createWatch(fields));
const created = async (fields: Partial<WatchCreateRequest>): Promise<WatchResponse> => {
  create(fields);
  return await stream.next();
};
const prefix = { key: b('a'), rangeEnd: b('b') };

describe('large and slow', () => {
  const value = Buffer.alloc(60_000, 'v');
  const sixty = Array.from({ length: 60 }, (_, at) => ({
    requestPut: {
      key: b(`a${at}`),
      value: value.subarray(0, 20_000),
      lease: 0n,
      prevKv: false,
      ignoreValue: false,
      ignoreLease: false,
    },
  }));

  it('cuts a large response into fragments only when asked', async () => {
    await created(prefix);
    await created({ ...prefix, fragment: true, prevKv: true });
    await server.call(KV.txn, { compare: [], success: sixty, failure: [] });
    expect((await stream.next()).events.length).toBe(60);
    expect((await stream.next()).fragment).toBe(false);
    await server.call(KV.txn, { compare: [], success: sixty, failure: [] });
    expect((await stream.next()).events.length).toBe(60);
    const part = await stream.next();
    expect([part.fragment, part.watchId]).toEqual([true, 1n]);
    const rest = await stream.next();
    expect([rest.fragment, part.events.length + rest.events.length]).toEqual([false, 60]);
    expect(rest.header).toEqual(part.header);
  });

  it('gives a client that stops reading the whole story once it reads again', async () => {
    await created(prefix);
    stream.raw.pause();
    const count = 200;
    for (let at = 0; at < count; at++) await server.call(KV.put, { key: b('a'), value });
    const metrics = await fetch(`http://127.0.0.1:${server.handle.port}/metrics`);
    expect(await metrics.text()).toContain('etcd_debugging_mvcc_slow_watcher_total 1');
    stream.raw.resume();
    const revisions: number[] = [];
    while (revisions.length < count) {
      const response = await stream.next();
      for (const { kv } of response.events) revisions.push(kv!.modRevision);
    }
    expect(revisions).toEqual(Array.from({ length: count }, (_, at) => at + 2));
  });
});

describe('a client that insists on a leader', () => {
  const metadata = (): Metadata => {
    const metadata = new Metadata();
    metadata.set('hasleader', 'true');
    return metadata;
  };

  it('is served between two leaders', async () => {
    await server.close();
    server = await EtcdFixture.open({ settings: { electionTimeoutMs: 60_000 } });
    server.replica.setContact(false);
    const between = server.stream(WATCH.watch, metadata());
    between.send(createWatch({ key: b('a') }));
    expect((await between.next()).created).toBe(true);
    server.replica.setContact(true);
    await server.call(KV.put, { key: b('a') });
    expect((await between.next()).events).toHaveLength(1);
  });

  it('keeps its watch at a member that starts long before the others', async () => {
    await server.close();
    server = await EtcdFixture.open({ isAlone: true, settings: { electionTimeoutMs: 60_000 } });
    server.clock.aheadMs += 120_000;
    const early = server.stream(WATCH.watch, metadata());
    early.send(createWatch({ key: b('a') }));
    expect(await Promise.race([early.next(), early.ended])).toMatchObject({ created: true });
    server.replica.setContact(true);
    await server.call(KV.put, { key: b('a') });
    expect((await early.next()).events).toHaveLength(1);
  });

  it('gets an error that it retries from a member that finds no first leader', async () => {
    await server.close();
    server = await EtcdFixture.open({ isAlone: true, settings: { electionTimeoutMs: 50 } });
    for (let attempt = 0; attempt < 2; attempt++) {
      expect(await server.stream(WATCH.watch, metadata()).ended).toBe(
        '14 etcdserver: server stopped',
      );
    }
  });

  it('is refused when there was no leader for an election timeout', async () => {
    await server.close();
    server = await EtcdFixture.open({ settings: { electionTimeoutMs: 50 } });
    server.replica.setContact(false);
    await new Promise((resolve) => setTimeout(resolve, 100));
    const refused = server.stream(WATCH.watch, metadata());
    expect(await refused.ended).toBe('14 etcdserver: no leader');
  });

  it('is cut off after three election timeouts without one', async () => {
    await server.close();
    server = await EtcdFixture.open({ settings: { electionTimeoutMs: 50 } });
    const cut = server.stream(WATCH.watch, metadata());
    cut.send(createWatch({ key: b('a') }));
    await cut.next();
    server.replica.setContact(false);
    expect(await cut.ended).toBe('14 etcdserver: no leader');
  });
});
