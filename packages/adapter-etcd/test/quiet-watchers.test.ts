// @module-tag change

// History gives way to writes, and a watcher notices that only if it has missed a change.

import { BinaryWriter, SINCE, writeCommandHead } from '@lockstep/model';
import { LocalCheckpoint } from '@lockstep/replica';
import {
  createStateMachine,
  encodeRaiseFeatureLevel,
  encodeSetMemoryLimit,
  encodeSetOption,
  FEATURE_LEVEL,
} from '@lockstep/state-machine';
import { afterEach, expect, it } from 'vitest';
import { DeleteRangeRequest, PutRequest, type WatchCreateRequest } from '../src/gen/rpc.ts';
import { AutoCompaction, ETCD, etcdExtension, ProcedureId } from '../src/index.ts';
import { writeDelete, writePut } from '../src/state/operation.ts';
import { KV, WATCH } from '../src/wire/api.ts';
import { b, createWatch, EtcdFixture } from './etcd-fixture.ts';

const MEMORY = encodeSetMemoryLimit(100_000);
const QUOTA = encodeSetOption('quota-backend-bytes', 20_000);
const NO_PUT = 0;

let server: EtcdFixture;
afterEach(() => server.close());

async function start(commands: Uint8Array[], featureLevel = FEATURE_LEVEL): Promise<void> {
  server = await EtcdFixture.open({ featureLevel });
  for (const command of [encodeRaiseFeatureLevel(featureLevel), ...commands]) apply(command);
}

function apply(command: Uint8Array): number {
  server.replica.submit(command);
  server.replica.step();
  return server.replica.state.revision;
}

function put(key: string): number {
  const writer = writeCommandHead(new BinaryWriter(), ProcedureId.Put, 1);
  writePut(writer, { ...PutRequest.decode(b('')), key: b(key) });
  return apply(writer.take());
}

function remove(key: string): number {
  const writer = writeCommandHead(new BinaryWriter(), ProcedureId.DeleteRange, 1);
  writeDelete(writer, { ...DeleteRangeRequest.decode(b('')), key: b(key) });
  return apply(writer.take());
}

/** Takes and releases locks with unique names. Returns how many were refused. */
function lockOrders(count = 1000): number {
  let refused = 0;
  for (let i = 0; i < count; i++) {
    const { revision } = server.replica.state;
    if (put(`locks/order-${revision}/1`) === revision) refused++;
    remove(`locks/order-${revision}/1`);
  }
  return refused;
}

function compactAutomatically(): void {
  const checks: (() => void)[] = [];
  const setTimer = (_: number, check: () => void) => ({ id: checks.push(check), cancel() {} });
  new AutoCompaction({
    replica: server.replica,
    clock: { monotonicMs: () => 0, wallMs: () => 0, setTimer },
  });
  checks[0]();
  server.replica.step();
}

/** Resumes a watch of a key, or of a prefix that ends in a slash. Returns the revisions that it gets. */
async function resume(key: string, startRevision: number, more: Partial<WatchCreateRequest> = {}) {
  const stream = server.stream(WATCH.watch);
  const rangeEnd = b(key.endsWith('/') ? `${key.slice(0, -1)}0` : '');
  stream.send(createWatch({ key: b(key), rangeEnd, startRevision, ...more }));
  await stream.next();
  const asking = setInterval(() => stream.send({ progressRequest: {} }), 2);
  try {
    const revisions: number[] = [];
    for (;;) {
      const { canceled, events } = await stream.next();
      if (canceled) return 'compacted';
      if (events.length === 0) return revisions;
      revisions.push(...events.map(({ kv }) => kv!.modRevision));
    }
  } finally {
    clearInterval(asking);
    stream.cancel();
  }
}

it.each(Object.entries({ MEMORY, QUOTA }))('history never fills the %s', async (_, limit) => {
  await start([limit]);
  expect([lockOrders(20), server.replica.state.compactedRevision(ETCD)]).toEqual([0, 0]);
  expect(lockOrders()).toBe(0);
  const revision = server.replica.state.revision - 20;
  expect(await server.refusal(KV.range, { key: b('a'), revision })).toBe('no error');
});

it('leaves all room to live keys, and takes writes again when they are deleted', async () => {
  await start([MEMORY]);
  const { state } = server.replica;
  const fill = (prefix: string): string[] => {
    const keys: string[] = [];
    while (!state.outOfSpace) put(keys[keys.push(prefix + keys.length) - 1]);
    return keys;
  };
  const first = fill('a');
  expect(state.compactedRevision(ETCD)).toBe(0);
  first.forEach(remove);
  expect(fill('b')).toHaveLength(first.length);
});

it.each([
  ['etcd-auto-compaction-revisions', 0],
  ['etcd-auto-compaction-revisions', 1_000_000],
  ['etcd-auto-compaction-period', 3_600_000],
])('refuses writes rather than break %s %i', async (name, value) => {
  await start([MEMORY, encodeSetOption(name, value)]);
  expect(lockOrders(300)).toBeGreaterThan(0);
  expect(server.replica.state.compactedRevision(ETCD)).toBe(0);
});

it.each(Object.entries({ MEMORY, QUOTA }))(
  "etcd's alert for low space fires before the %s is full",
  async (_, limit) => {
    const metrics = (done: (error: undefined, text: string) => void) => done(undefined, '');
    server = await EtcdFixture.open({ featureLevel: FEATURE_LEVEL, metrics });
    async function usedShare(): Promise<number> {
      const text = await (await fetch(`http://127.0.0.1:${server.handle.port}/metrics`)).text();
      const value = (name: string) => Number(new RegExp(`^${name} (.*)`, 'm').exec(text)?.[1]);
      return value('etcd_mvcc_db_total_size_in_bytes') / value('etcd_server_quota_backend_bytes');
    }
    apply(encodeRaiseFeatureLevel(FEATURE_LEVEL));
    // 0 stands for the default.
    apply(encodeSetOption('quota-backend-bytes', 0));
    expect(await usedShare()).toBeLessThan(0.01);
    apply(limit);
    const shares: number[] = [];
    for (let i = 0; !server.replica.state.outOfSpace; i++) {
      if (i % 8 === 0) shares.push(await usedShare());
      put(`key/${i}`);
    }
    expect(shares[Math.floor(0.8 * shares.length)]).toBeLessThan(0.95);
    expect(shares.at(-1)).toBeGreaterThan(0.95);
  },
);

it('keeps the history at a held level', async () => {
  await start([MEMORY], SINCE.overtaking);
  expect(lockOrders(300)).toBeGreaterThan(0);
});

it.each([
  ['for room', MEMORY],
  ['by count', encodeSetOption('etcd-auto-compaction-revisions', 50)],
])('a compaction %s ends only the watchers that missed a change', async (_, setting) => {
  await start([setting]);
  for (const key of ['config/a', 'config/old', 'changed/a', 'deleted/a', 'locks/order-77'])
    put(key);
  remove('config/old');
  const last = put('last');
  put('changed/a');
  remove('deleted/a');
  lockOrders();
  compactAutomatically();
  const recent = put('config/b');
  expect(server.replica.state.compactedRevision(ETCD)).toBeGreaterThan(last + 1000);

  for (const key of ['config/a', 'absent', 'locks/leader/', 'locks/order-77'])
    expect(await resume(key, last), key).toEqual([]);
  expect(await resume('config/', last)).toEqual([recent]);
  // clientv3 resumes at the revision that was current when it created the watch.
  expect(await resume('last', last)).toEqual([last]);
  expect(await resume('last', last, { prevKv: true })).toEqual([last]);
  expect(await resume('changed/a', last + 1, { prevKv: true })).toBe('compacted');
  expect(await resume('changed/', last, { filters: [NO_PUT] })).toEqual([]);
  for (const key of ['changed/', 'changed/a', 'deleted/', 'deleted/a', 'locks/'])
    expect(await resume(key, last), key).toBe('compacted');

  // What a client compacts is gone for every watcher, as in etcd.
  await server.call(KV.compact, { revision: recent });
  expect(await resume('absent', last)).toBe('compacted');
  lockOrders(300);
  compactAutomatically();
  expect(await resume('absent', last)).toBe('compacted');
  expect(await resume('absent', recent)).toEqual([]);
});

it('finds one missed change at the end of a large range', async () => {
  await start([encodeSetOption('etcd-auto-compaction-revisions', 1)]);
  for (let i = 0; i < 4100; i++) put(`many/${i}`);
  const [before, , after] = ['other', 'many/z', 'other', 'other'].map(put);
  compactAutomatically();
  expect(await resume('many/', before)).toBe('compacted');
  expect(await resume('many/', after)).toEqual([]);
});

it('gives a watcher every change or an error, and stores what decides that', async () => {
  await start([MEMORY]);
  let seed = 1;
  const below = (count: number): number => {
    seed = (seed * 48_271) % 2_147_483_647;
    return seed % count;
  };
  const changes: { key: string; revision: number }[] = [];
  const live: string[] = [];
  let resumed = 0;
  for (let i = 1; i <= 4000; i++) {
    const isDeletion = below(60) < live.length;
    const fresh = `${below(300)}/${'long'.repeat(40 * below(2))}${below(5)}`;
    const key = isDeletion ? live.splice(below(live.length), 1)[0] : fresh;
    if (!isDeletion && !live.includes(key)) live.push(key);
    changes.push({ key, revision: isDeletion ? remove(key) : put(key) });
    if (i % 40 !== 0) continue;
    const about = changes[below(i)];
    const watched = below(2) ? about.key : about.key.replace(/\/.*/, '/');
    const from = about.revision + below(2) - below(2);
    const got = await resume(watched, Math.min(from, server.replica.state.revision));
    if (got === 'compacted') continue;
    const due = changes.filter((one) => one.key.startsWith(watched) && one.revision >= from);
    expect(got).toEqual(due.map(({ revision }) => revision));
    if (from < server.replica.state.compactedRevision(ETCD)) resumed++;
  }
  expect(resumed).toBeGreaterThan(3);

  const { state } = server.replica;
  const bootstrap = { clusterId: state.clusterId, members: [], options: {} };
  const copy = createStateMachine({
    extensions: [etcdExtension],
    image: new LocalCheckpoint(),
    bootstrap,
  });
  for (const { key, value } of server.checkpoint.records())
    copy.load(Buffer.from(key, 'latin1'), value);
  copy.loaded();
  const [ours, theirs] = [state, copy].map(({ store }) => store.table(ETCD).history);
  expect([theirs.oldBytes, theirs.oldMemoryBytes]).toEqual([ours.oldBytes, ours.oldMemoryBytes]);
  for (const { key, revision } of changes) {
    const question = { from: key, to: `${key}\0`, first: revision + 1, wantsPuts: true };
    expect(theirs.compactedChanges(question)).toEqual(ours.compactedChanges(question));
  }
});
