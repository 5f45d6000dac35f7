// @module-tag change

import { once } from 'node:events';
import { type ClientHttp2Session, connect } from 'node:http2';
import { createConnection } from 'node:net';
import { countWork, LATE_MS, runWhole, WORK } from '@lockstep/model';
import type { Client } from '@lockstep/replica';
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import { nodeScheduler } from '../../../apps/lockstep/src/member/node-ports.ts';
import { InputArrivals } from '../../replica/src/arrivals/input-arrivals.ts';
import { etcdAdapter } from '../src/index.ts';
import { AUTH, ELECTION, KV, LEASE, WATCH } from '../src/wire/api.ts';
import { encodeMessage, type Rpc } from '../src/wire/rpc.ts';
import { b, createWatch, EtcdFixture } from './etcd-fixture.ts';
import { answer, framed, open } from './raw-call.ts';
import { newConnection } from './scheduled.ts';

let server: EtcdFixture;
const sessions: ClientHttp2Session[] = [];
const ALL = { key: b('k'), rangeEnd: b('l') };
const PUT = KV.put.request.decode(new Uint8Array(0));

beforeAll(async () => {
  server = await EtcdFixture.open({ settings: { txnOperationsMax: 1000, bcryptCost: 6 } });
  for (let first = 0; first < 10_000; first += 1000) {
    const keys = Array.from({ length: 1000 }, (_, i) => b(`k${first + i}`));
    await server.call(KV.txn, { success: keys.map((key) => ({ requestPut: { ...PUT, key } })) });
  }
});
afterEach(() => {
  vi.restoreAllMocks();
  for (const session of sessions.splice(0)) session.destroy();
});
afterAll(() => server.close());

/** Another client, on a connection of its own. Its calls resolve to their status. */
function another(name: string) {
  const session = connect(`http://127.0.0.1:${server.handle.port}`, { maxSessionMemory: 1000 });
  sessions.push(session.on('error', () => undefined));
  const call = async <Q, S>(rpc: Rpc<Q, S>, fields: Partial<Q>): Promise<string> => {
    const request = { ...rpc.request.decode(new Uint8Array(0)), ...fields };
    const stream = open(session, rpc.path, { 'user-agent': name });
    return (await answer(stream.end(framed(encodeMessage(rpc.request, request))))).status;
  };
  return { session, call };
}

const clientOf = (library: string): Client | undefined =>
  [...server.replica.clients!.all()].find((one) =>
    one.connection.describe().library?.startsWith(library),
  );

/** Starts `count` calls at once. `answered` counts those that have ended. */
function flood(count: number, call: (at: number) => Promise<string>) {
  const progress = { answered: 0, first: Promise.resolve(''), statuses: Promise.resolve(['']) };
  const calls = Array.from({ length: count }, (_, at) =>
    call(at).finally(() => progress.answered++),
  );
  progress.first = Promise.race(calls);
  progress.statuses = Promise.all(calls).then((all) => [...new Set(all.map((one) => one.trim()))]);
  return progress;
}

describe('a client that asks for many large ranges', () => {
  it('takes turns with another such client, and delays no small read', async () => {
    const [careless, second] = [another('careless'), another('second')];
    const reads = flood(40, () => careless.call(KV.range, ALL));
    await reads.first;
    await server.call(KV.range, { key: b('k1'), rangeEnd: b('k10') });
    expect(await flood(3, () => second.call(KV.range, ALL)).statuses).toEqual(['0']);
    expect(reads.answered).toBeLessThan(25);
    expect(await reads.statuses).toEqual(['0']);
  });

  it('gets no more replies made than it reads', async () => {
    const { session, call } = another('deaf');
    const request = framed(
      encodeMessage(KV.range.request, { ...KV.range.request.decode(b('')), ...ALL }),
    );
    await call(KV.range, { key: b('none') });
    const streams = Array.from({ length: 10 }, () => open(session, KV.range.path).end(request));
    await expect.poll(() => clientOf('deaf')!.bytesOut).toBeGreaterThan(100_000);
    const oneReply = clientOf('deaf')!.bytesOut;
    for (let round = 0; round < 3; round++) await server.call(KV.range, ALL);
    expect(clientOf('deaf')!.bytesOut).toBe(oneReply);
    const statuses = await Promise.all(streams.map(answer));
    expect(new Set(statuses.map(({ status }) => status.trim()))).toEqual(new Set(['0']));
  });
});

it.each([
  ['small', 100, 30_000],
  ['large', 60, 1_000_000],
])(
  '%s writes wait for the log, but no other write and no renewal does',
  async (_, count, bytes) => {
    const { ID } = await server.call(LEASE.grant, { TTL: 600 });
    for (let round = 0; round < 5; round++) await server.call(KV.put, { key: b('quiet') });
    const { replica } = server;
    const submit = replica.submit.bind(replica);
    const held: Parameters<typeof submit>[] = [];
    const spy = vi.spyOn(replica, 'submit').mockImplementation((...args) => {
      return args[0].length < bytes ? submit(...args) : held.push(args);
    });
    const { call } = another(`writer of ${bytes}`);
    const value = Buffer.alloc(bytes);
    const writes = flood(count, () => call(KV.put, { key: b('bulk'), value }));
    await expect
      .poll(() => clientOf(`writer of ${bytes}`)?.requests)
      .toBeGreaterThanOrEqual(count / 2);
    expect(await call(LEASE.keepAlive, { ID })).toMatch(/^0/);
    expect(held.length).toBeLessThan(count / 2);
    spy.mockRestore();
    const quiet = server.call(KV.put, { key: b('quiet') });
    for (const args of held) submit(...args);
    await quiet;
    expect(await writes.statuses).toEqual(['0']);
  },
);

it.each([
  ['short', 0, 1],
  ['long', 2 * LATE_MS, 0],
])("a departed client's JSON put is as old as its %s wait for a turn", async (key, ms, count) => {
  const socket = createConnection(server.handle.port, '127.0.0.1').resume();
  const head = `POST /v3/kv/put HTTP/1.1\r\nHost: localhost\r\nUser-Agent: ${key} wait`;
  socket.write(`${head}\r\nTransfer-Encoding: chunked\r\n\r\n`);
  await expect.poll(() => clientOf(`${key} wait`)).toBeDefined();
  const client = clientOf(`${key} wait`)!;
  // A member without a log dates no requests.
  let nowMs = server.clock.monotonicMs();
  const now = () => ({ earliestMs: nowMs, latestMs: nowMs, index: 0, submitted: 0 });
  Object.assign(client, { input: new InputArrivals({ now } as never) });
  const json = JSON.stringify({ key: btoa(key) });
  socket.write(`${json.length.toString(16)}\r\n${json}\r\n`);
  await expect.poll(() => client.requests).toBe(1);
  // Cheap steps use up an iteration, and the next one comes only after the client has closed.
  const post = vi.spyOn(nodeScheduler, 'post').mockImplementation(() => {});
  const other = { protocol: 'other', host: '127.0.0.1', describe: () => ({}), close() {} };
  const busy = server.replica.clients!.connect(other);
  for (let flows = 0; flows < 4; flows++) busy.newFlow().run(() => countWork(20 * WORK.ms));
  await once(socket.end('0\r\n\r\n'), 'close');
  const held = post.mock.calls.map(([callback]) => callback);
  post.mockRestore();
  busy.end();
  nowMs += ms;
  vi.spyOn(server.clock, 'monotonicMs').mockImplementation(() => nowMs);
  for (const callback of held) callback();
  await expect.poll(() => clientOf(`${key} wait`)).toBeUndefined();
  expect((await server.call(KV.range, { key: b(key) })).count).toBe(count);
});

it("a holder's keep-alive does not wait for a turn on the event loop", async () => {
  const { ID } = await server.call(LEASE.grant, { TTL: 600 });
  const stream = server.stream(LEASE.keepAlive);
  stream.send({ ID });
  await stream.next();
  await new Promise(setImmediate);
  // Costly reads use up an iteration, and the next one does not come.
  const post = vi.spyOn(nodeScheduler, 'post').mockImplementation(() => {});
  const other = { protocol: 'other', host: '127.0.0.2', describe: () => ({}), close() {} };
  const busy = server.replica.clients!.connect(other);
  vi.spyOn(server.clock, 'monotonicMs').mockReturnValue(server.clock.monotonicMs());
  const spend = () => countWork(20 * WORK.ms);
  for (let flows = 0; flows < 4; flows++) busy.newFlow().read('report', 0, spend);
  const held = post.mock.calls.map(([callback]) => callback);
  post.mockRestore();
  try {
    stream.send({ ID });
    expect((await stream.next()).TTL).toBe(600);
  } finally {
    busy.end();
    for (const callback of held) callback();
    stream.cancel();
  }
});

it('the events of many watches are sent after the write is answered, in order', async () => {
  const stream = server.stream(WATCH.watch);
  const WATCHES = 300;
  for (let at = 0; at < WATCHES; at++) stream.send(createWatch({ key: b('hot') }));
  for (let at = 0; at < WATCHES; at++) await stream.next();
  const watcher = clientOf('grpc-node')!;
  expect(watcher.watches).toBe(WATCHES);
  // Each step now seems to take a fifth of a millisecond.
  const now = server.clock.monotonicMs.bind(server.clock);
  vi.spyOn(server.clock, 'monotonicMs').mockImplementation(() => {
    server.clock.aheadMs += 0.2;
    return now();
  });
  const before = watcher.bytesOut;
  let sentInApply = 0;
  const stop = server.replica.subscribe({
    transaction: () => {
      sentInApply = watcher.bytesOut - before;
    },
    skipped: () => undefined,
    changed: () => undefined,
  });
  await another('writer').call(KV.put, { key: b('hot') });
  stop();
  stream.send({ progressRequest: {} });
  for (let at = 0; at < WATCHES; at++) expect((await stream.next()).events).toHaveLength(1);
  expect((await stream.next()).watchId).toBe(-1n);
  expect(sentInApply).toBeLessThan((watcher.bytesOut - before) / 2);
  stream.cancel();
  await expect.poll(() => watcher.watches).toBe(0);
});

it('lists a connection with its library, leases and counts, and closes it', async () => {
  const { ID } = await server.call(LEASE.grant, { TTL: 600 });
  const { call, session } = another('my-library/1.0');
  await call(LEASE.keepAlive, { ID });
  const client = clientOf('my-library/1.0')!;
  const { protocol, host, port } = client.connection;
  expect([protocol, host, port]).toEqual(['etcd', '127.0.0.1', session.socket.localPort]);
  expect([client.requests, client.bytesIn > 0, client.bytesOut > 0]).toEqual([1, true, true]);
  const leases = (): unknown[] =>
    client.connection.describe().leases!.map((one) => server.replica.state.lease(one)!.id);
  expect(leases()).toEqual([ID]);
  await server.call(LEASE.revoke, { ID });
  expect(leases()).toEqual([]);
  client.connection.close();
  await expect.poll(() => [session.destroyed, client.hasEnded]).toEqual([true, true]);
});

it("an election's value identifies its leader", async () => {
  const { ID: lease } = await server.call(LEASE.grant, { TTL: 600 });
  await server.call(ELECTION.campaign, { name: b('vote'), lease, value: b('host-7') });
  const { state } = server.replica;
  const inspector = etcdAdapter.inspectLocks!(
    state,
    new Proxy({} as never, { get: () => vi.fn() }),
  );
  runWhole(inspector.load());
  expect([...inspector.holders('vote', state.time)]).toMatchObject([{ identifier: 'host-7' }]);
});

// This turns authentication on, so it comes last.
it("one client's many wrong passwords delay no other login", async () => {
  await server.call(AUTH.userAdd, { name: 'root', password: 'right' });
  await server.call(AUTH.userGrantRole, { user: 'root', role: 'root' });
  await server.call(AUTH.enable);
  const { call } = another('guesser');
  const logins = flood(100, (at) => call(AUTH.authenticate, { name: 'root', password: `${at}` }));
  await logins.first;
  await server.call(AUTH.authenticate, { name: 'root', password: 'right' });
  expect(logins.answered).toBeLessThan(90);
  expect(await logins.statuses).toEqual([expect.stringMatching(/^3 .*authentication.+failed/)]);
});

it.each([
  { bytes: 100, waits: false },
  { bytes: 60_000, waits: true },
])('only short input skips the queue: %o', ({ bytes, waits }) => {
  let nowMs = 0;
  const connection = newConnection({ post() {} }, () => nowMs);
  connection.read(100, () => {});
  connection.reads.read('report', 0, () => {
    nowMs += 20;
  });
  connection.read(bytes, () => {});
  expect(connection.calls.isHeld).toBe(waits);
});
