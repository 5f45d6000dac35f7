// @module-tag change

import { countWork, LeaseKind, LockstepError, runWhole, WORK } from '@lockstep/model';
import type { CommandWaiter } from '@lockstep/replica';
import { beforeEach, expect, test, vi } from 'vitest';
import { zookeeperAdapter } from '../src/index.ts';
import { OpCode, Xid } from '../src/wire/opcodes.ts';
import {
  body,
  connectFrame,
  type Message,
  type MultiOperation,
  readMulti,
  requestFrame,
} from './frames.ts';
import { type Client, ServerWorld, summary } from './server-world.ts';

const times = <T>(length: number, make: (i: number) => T) =>
  Array.from({ length }, (_, i) => make(i));

let world: ServerWorld;
let quiet: Client;
let careless: Client;

beforeEach(() => {
  world = new ServerWorld();
  quiet = world.connect();
  careless = world.connect();
  quiet.create('/quiet');
});

/** From now on, each reading of the clock and each transaction takes time. */
function spendTime(readingMs: number, transactionMs: (events: number) => number = () => 0): void {
  let nowMs = world.time.monotonicMs();
  world.time.monotonicMs = () => (nowMs += readingMs);
  const transaction = ({ events }) => {
    nowMs += transactionMs(events.length);
    countWork(transactionMs(events.length) * WORK.ms);
  };
  world.replica.subscribe({ transaction, skipped() {}, changed() {} });
}

/** Runs the member until the quiet client has a reply. */
function quietReply(type: number, write: ReturnType<typeof body.path>): Message {
  quiet.send(type, write);
  for (let left = 10_000; left > 0; left--) {
    world.time.step();
    const [reply] = quiet.arrived();
    if (reply !== undefined) return reply;
  }
  throw new Error('the quiet client got no reply');
}

function fill(parent: string, count: number, flags = 0): string[] {
  const names = times(count, (i) => `n${String(i).padStart(6, '0')}`);
  careless.create(parent);
  const creates = names.map(
    (name): MultiOperation => [OpCode.Create, body.create(`${parent}/${name}`, '', flags)],
  );
  expect(careless.ask(OpCode.Multi, body.multi(...creates)).error).toBe(0);
  return names;
}

const allOk = (count: number, first: number) => times(count, (i) => `${first + i} ok`);
const costlyWrite = body.multi(
  ...times(20, (): MultiOperation => [OpCode.SetData, body.setData('/', 'x')]),
);
const fiveMsIfCostly = (events: number): number => (events >= 20 ? 5 : 0);

test('a write passes 1,000 costly ones, which all succeed', () => {
  spendTime(0, fiveMsIfCostly);
  careless.segment(() => times(1000, () => careless.send(OpCode.Multi, costlyWrite)));
  const { zxid } = quietReply(OpCode.Create, body.create('/lock'));
  const replies = careless.take();
  expect(summary(replies)).toEqual(allOk(1000, 1));
  expect(replies.filter((one) => one.zxid < zxid).length).toBeLessThan(100);
});

test('two greedy clients share the log', () => {
  spendTime(0, fiveMsIfCostly);
  for (const one of [careless, quiet]) {
    one.segment(() => times(300, () => one.send(OpCode.Multi, costlyWrite)));
  }
  const zxids = [careless.take(), quiet.take()].map((replies) => replies.map(({ zxid }) => zxid));
  const middle = zxids.flat().sort((a, b) => a - b)[300]!;
  for (const own of zxids) expect(own.filter((zxid) => zxid < middle).length).toBeGreaterThan(120);
});

test.each([
  ['alone', false, false],
  ['behind a write', true, false],
  ['behind read indexes', false, true],
])('a read passes 900 listings %s', (_, writesFirst, linearizableReads) => {
  world = new ServerWorld({ linearizableReads });
  [quiet, careless] = [world.connect(), world.connect()];
  fill('/wide', 400);
  spendTime(0.1);
  careless.segment(() => {
    if (writesFirst) careless.send(OpCode.SetData, body.setData('/', 'x'));
    times(900, () => careless.send(OpCode.GetChildren, body.read('/wide')));
  });
  world.time.step();
  quietReply(OpCode.Exists, body.read('/'));
  const before = careless.arrived();
  expect(before.length).toBeLessThan(100);
  expect(summary([...before, ...careless.take()])).toEqual(allOk(900 + Number(writesFirst), 3));
});

test('a long listing shows one moment, and the event of a later change follows it', () => {
  const names = fill('/wide', 10_000);
  spendTime(2);
  careless.send(OpCode.GetChildren, body.read('/wide', true));
  quietReply(OpCode.Delete, body.version(`/wide/${names.at(-1)}`));
  expect(careless.arrived()).toEqual([]);
  const messages = careless.take();
  expect(summary(messages)).toEqual(['3 ok', 'children /wide']);
  expect(messages[0].body.strings()).toEqual(names);
});

test('a long multiRead shows one moment', () => {
  spendTime(0.1);
  const reads = times(1000, (): MultiOperation => [OpCode.GetData, body.read('/quiet')]);
  careless.send(OpCode.MultiRead, body.multi(...reads));
  quietReply(OpCode.SetData, body.setData('/quiet', 'x'.repeat(600)));
  expect(careless.arrived()).toEqual([]);
  expect(readMulti(careless.take()[0].body).map(({ data }) => data)).toEqual(times(1000, () => ''));
});

test.each([600, 17_000])('a listing of %i between two writes sees only the first', (count) => {
  const names = fill('/wide', count);
  spendTime(0.5);
  careless.segment(() => {
    careless.send(OpCode.Create, body.create('/wide/x'));
    careless.send(OpCode.GetChildren, body.read('/wide'));
    careless.send(OpCode.Create, body.create('/wide/y'));
  });
  const replies = careless.take();
  expect(summary(replies)).toEqual(allOk(3, 3));
  expect(replies[1].body.strings()).toEqual([...names, 'x']);
});

test('watches are restored in slices, and their events precede the reply', () => {
  spendTime(0.1);
  const paths = times(10_000, (i) => `/gone-${i}`);
  careless.send(OpCode.SetWatches, body.setWatches(0, paths, [], []), Xid.SetWatches);
  quietReply(OpCode.Exists, body.read('/'));
  const before = careless.arrived();
  expect(before.length).toBeLessThan(5000);
  const expected = [...paths.map((path) => `deleted ${path}`), '-8 ok'];
  expect(summary([...before, ...careless.take()])).toEqual(expected);
});

test("a session's end reaches 20 watchers at their own cost, before their next replies", () => {
  const names = fill('/members', 5000, 1);
  const watchers = times(20, () => world.connect());
  for (const one of watchers) one.ask(OpCode.AddWatch, (to) => to.string('/members').int(1));
  spendTime(0.5);
  careless.send(OpCode.CloseSession);
  while (careless.closed === undefined) world.time.step();
  for (const one of watchers) one.send(OpCode.Exists, body.read('/'));
  quietReply(OpCode.Exists, body.read('/'));
  const before = watchers.map((one) => one.arrived());
  expect(before.flat().length).toBeLessThan((20 * 5000) / 2);
  const expected = [...names.map((name) => `deleted /members/${name}`), '2 ok'].join();
  for (const [at, one] of watchers.entries()) {
    expect(summary([...before[at], ...one.take()]).join()).toBe(expected);
  }
});

/** Another client fills the log with a command that is not applied. Returns what ends that. */
function occupyLog(): () => void {
  let waiter: CommandWaiter | undefined;
  vi.spyOn(world.replica, 'submit').mockImplementationOnce((_, given) => {
    waiter = given;
    return 0;
  });
  const connection = { protocol: 'other', host: '127.0.0.2', describe: () => ({}), close() {} };
  world.replica.clients.connect(connection).newFlow().submit(new Uint8Array(10_000_000));
  return () => waiter?.failed(new LockstepError('OVERLOADED', 1));
}

/** A holder with a session of 4 s, whose pipeline waits for room in the log. */
function heldHolder(writes: number, bytes: number) {
  const client = world.connect({ timeoutMs: 4000 });
  client.create('/held', '', 1);
  const free = occupyLog();
  times(writes, () => client.send(OpCode.SetData, body.setData('/held', 'x'.repeat(bytes))));
  const hasLock = () => quiet.ask(OpCode.Exists, body.read('/held')).error === 0;
  return { client, free, hasLock };
}

test.each([10, 4000])(
  'a silent holder loses its lock while writes of %i bytes are held',
  (bytes) => {
    const { client, hasLock } = heldHolder(200, bytes);
    times(40, () => world.time.advance(100));
    expect(hasLock()).toBe(true);
    times(15, () => world.time.advance(100));
    expect([hasLock(), client.closed]).toEqual([false, 'destroy']);
  },
);

test.each([
  ['arrive', 200, 4000, false],
  ['cannot arrive', 10, 500_000, true],
])(
  'a held holder whose pings %s keeps its lock, and gets only replies',
  (_, writes, bytes, paused) => {
    const { client, free, hasLock } = heldHolder(writes, bytes);
    for (let left = 15; left > 0; left--) {
      world.time.advance(1300);
      expect(client.take()).toEqual([]);
      expect([hasLock(), client.paused]).toEqual([true, paused]);
      if (!paused) client.send(OpCode.Ping, undefined, Xid.Ping);
    }
    free();
    const pings = times(paused ? 0 : 15, () => '-2 ok');
    expect(summary(client.take())).toEqual([...allOk(writes, 2), ...pings]);
    world.time.advance(8000);
    expect(client.closed).toBe('destroy');
  },
);

test('a held client without ephemeral nodes is not read far ahead', () => {
  occupyLog();
  times(2, () => careless.send(OpCode.SetData, body.setData('/', 'x'.repeat(100_000))));
  expect(careless.paused).toBe(true);
});

test('time held back does not count against the handshake', () => {
  // A member that has opened no session yet expects that to be costly.
  world = new ServerWorld();
  const client = world.dial();
  const free = occupyLog();
  client.bytes(connectFrame({}));
  world.time.advance(15_000);
  expect(client.writes).toBe(0);
  free();
  world.settle();
  expect(client.readAnswer().timeoutMs).toBeGreaterThan(0);
});

/** Other clients use up an iteration, and the next one does not come. Returns what ends that. */
function occupyLoop(isOnlyCostly = false): () => void {
  let dispatch: (() => void) | undefined;
  const now = world.time.monotonicMs.bind(world.time);
  let spentMs = 0;
  world.time.monotonicMs = () => now() + spentMs;
  vi.spyOn(world.time, 'post').mockImplementationOnce((given) => {
    dispatch = given;
  });
  const other = { protocol: 'other', host: '127.0.0.2', describe: () => ({}), close() {} };
  const busy = world.replica.clients.connect(other);
  const spend = () => {
    spentMs += 10;
  };
  busy.newFlow().read('report', 0, spend);
  if (!isOnlyCostly) busy.newFlow().run(spend);
  return () => dispatch!();
}

test("an idle client's ping does not wait for the work of others, but a long listing does", () => {
  const client = world.connect({ timeoutMs: 4000 });
  client.create('/held', '', 1);
  fill('/wide', 400);
  world.time.advance(1000);
  occupyLoop(true);
  quiet.send(OpCode.GetChildren, body.read('/wide'));
  expect(quiet.take()).toEqual([]);
  client.send(OpCode.Ping, undefined, Xid.Ping);
  expect(summary(client.take())).toEqual(['-2 ok']);
});

test.each([32_768, 65_536])(
  'of 1,000 large requests that begin with %i bytes, few are read further',
  (bytes) => {
    const clients = times(1000, () => world.connect());
    const frame = requestFrame(1, OpCode.SetData, body.setData('/', 'x'.repeat(100_000)));
    for (const client of clients) client.bytes(frame.subarray(0, bytes));
    expect(clients.filter(({ paused }) => !paused).length).toBeLessThan(100);
    world.settle();
    expect(clients.filter(({ paused }) => paused)).toEqual([]);
  },
);

test('a ping that is held back gets one reply', () => {
  const client = world.connect({ timeoutMs: 4000 });
  client.create('/held', '', 1);
  const free = occupyLoop();
  client.send(OpCode.Ping, undefined, Xid.Ping);
  times(9, () => world.time.advance(100));
  free();
  expect(summary(client.take())).toEqual(['-2 ok']);
});

test('a ping that is held back is not answered in advance after the member stood still', () => {
  const client = world.connect({ timeoutMs: 4000 });
  client.create('/held', '', 1);
  occupyLoop();
  client.send(OpCode.Ping, undefined, Xid.Ping);
  world.time.advance(300);
  vi.spyOn(world.replica, 'renew').mockImplementation(() => {});
  const now = world.time.monotonicMs.bind(world.time);
  world.time.monotonicMs = () => now() + 3000;
  world.time.advance(300);
  expect(client.take()).toEqual([]);
});

test('a client whose first reply is held back gets none once its session may have expired', () => {
  const client = world.dial();
  let free: (() => void) | undefined;
  const transaction = vi.fn().mockImplementationOnce(() =>
    world.time.post(() => {
      free = occupyLoop();
    }),
  );
  world.replica.subscribe({ transaction, skipped() {}, changed() {} });
  client.bytes(connectFrame({ timeoutMs: 4000 }));
  world.time.advance(2000);
  expect([client.writes, client.closed]).toEqual([0, undefined]);
  world.time.advance(2900);
  free!();
  world.time.advance(300);
  expect([client.writes, client.closed]).toEqual([0, 'destroy']);
});

test('a close request that is held back still ends the session when its client leaves', () => {
  careless.create('/lock', '', 1);
  occupyLog();
  careless.send(OpCode.CloseSession);
  expect(careless.take()).toEqual([]);
  careless.session.close();
  world.settle();
  expect(quiet.ask(OpCode.Exists, body.read('/lock')).error).toBe(-101);
});

test('expired nodes are removed in small batches', () => {
  const creates = times(500, (i): MultiOperation => [OpCode.CreateTtl, body.createTtl(`/${i}`, 1)]);
  careless.ask(OpCode.Multi, body.multi(...creates));
  let pendingMax = 0;
  const transaction = () => {
    pendingMax = Math.max(pendingMax, world.replica.status().pendingCommands);
  };
  world.replica.subscribe({ transaction, skipped() {}, changed() {} });
  world.time.advance(61_000);
  const listing = world.connect().ask(OpCode.GetChildren, body.read('/'));
  expect(listing.body.strings()).toEqual(['quiet', 'zookeeper']);
  expect(pendingMax).toBeLessThanOrEqual(100);
});

test("an operator finds a holder's connection and identifier, and can close it", () => {
  careless.ask(OpCode.Auth, body.auth('digest', 'ada:secret'));
  careless.create('/quiet/x__lock__', 'worker-7', 3);
  for (const path of ['/a', '/b', '/c']) careless.ask(OpCode.Exists, body.read(path, true));
  quiet.create('/a');
  const inspector = zookeeperAdapter.inspectLocks(world.machine, {});
  runWhole(inspector.load());
  const [holder] = inspector.holders('/quiet', 0);
  expect(holder).toMatchObject({ identifier: 'worker-7', leaseTtlMs: 12_000 });
  const all = () => [...world.replica.clients.all()];
  const client = all().find((one) => one.connection.describe().leases.includes(holder.leaseHandle));
  expect(client.connection.describe().user).toBe('ada');
  expect(client.connection).toMatchObject({ protocol: 'zookeeper', host: '127.0.0.1' });
  expect(client).toMatchObject({ requests: 6, watches: 2 });
  expect(Math.min(client.bytesIn, client.bytesOut)).toBeGreaterThan(100);
  client.connection.close();
  expect(careless.closed).toBe('destroy');
  expect(all()).toHaveLength(1);
});

test.each([
  ['keeps', true],
  ['with a wrong password does not keep', false],
])('a client that returns in time %s its session while the log has no room', (_, isRight) => {
  const gone = world.connect({ timeoutMs: 4000 });
  const { sessionId, password } = gone.answer!;
  gone.session.close();
  world.time.advance(3500);
  const submit = vi.spyOn(world.replica, 'submit').mockReturnValueOnce(1);
  const { flow } = careless.session;
  const fillWindow = () => void flow.submit(new Uint8Array(3_000_000));
  flow.write('#stalled', 0, fillWindow, () => ({ dataMs: 0, isByHolder: true }));
  const back = world.dial();
  back.bytes(connectFrame({ sessionId, password: isRight ? password : Buffer.alloc(16) }));
  world.time.advance(3000);
  expect(back.session.isOpen).toBe(false);
  expect(world.machine.leaseById(LeaseKind.ZooKeeper, sessionId) !== undefined).toBe(isRight);
  submit.mock.calls[0][1]!.failed(new LockstepError('HELD_UP'));
  world.settle();
  expect(back.session.isOpen).toBe(isRight);
});
