// What a client can rely on: its session lasts for its timeout from each request that is answered.
import { describe, expect, test } from 'vitest';
import { OpCode, Xid } from '../src/wire/opcodes.ts';
import { body } from './frames.ts';
import { ServerWorld, summary } from './server-world.ts';

function holderOf(timeoutMs) {
  const world = new ServerWorld();
  const holder = world.connect({ timeoutMs });
  holder.create('/lock', '', 1);
  const exists = () => world.connect().ask(OpCode.Exists, body.read('/lock')).error === 0;
  return { world, holder, exists };
}

/** Later renewals are confirmed only by the test. */
function holdRenewals(world) {
  const renew = world.replica.renew.bind(world.replica);
  const held = [];
  world.replica.renew = (lease, waiter) => held.push(() => renew(lease, waiter));
  return () => held.shift()();
}

const REQUESTS = [
  ['pings', OpCode.Ping, undefined],
  ['reads', OpCode.Exists, body.read('/')],
  ['writes', OpCode.SetData, body.setData('/', 'x')],
];

describe.each(REQUESTS)('a holder that %s', (_, type, write) => {
  test.each([100, 700, 1500, 3333, 6666])(
    'every %i ms keeps its node for its timeout, whenever its member stops renewing',
    (everyMs) => {
      for (let requests = 1; requests <= 12; requests++) {
        const { world, holder, exists } = holderOf(10_000);
        let answeredMs = world.time.monotonicMs();
        for (let left = 2 * requests; left > 0; left--) {
          if (left === requests) holdRenewals(world);
          world.time.advance(everyMs);
          holder.send(type, write);
          if (holder.take().length === 0) break;
          answeredMs = world.time.monotonicMs();
        }
        holder.session.close();
        world.time.advance(answeredMs + 10_000 - world.time.monotonicMs());
        expect(exists()).toBe(true);
      }
    },
  );
});

test.each([
  [4000, 5000],
  [10_000, 12_000],
  [40_000, 42_000],
])('a silent session of %i ms ends after %i ms', (timeoutMs, endMs) => {
  const { world, holder, exists } = holderOf(timeoutMs);
  expect(holder.answer.timeoutMs).toBe(timeoutMs);
  world.time.advance(endMs - 1);
  expect(exists()).toBe(true);
  world.time.advance(2);
  expect(exists()).toBe(false);
});

test.each([2400, 2667, 2700, 3990])('pings every %i ms keep a connection of 4 s', (everyMs) => {
  const { world, holder } = holderOf(4000);
  const confirm = holdRenewals(world);
  world.time.advance(400);
  for (let round = 0; round < 10; round++) {
    world.time.advance(everyMs - 400);
    holder.send(OpCode.Ping, undefined, Xid.Ping);
    world.time.advance(400);
    confirm();
    expect([summary(holder.take()), holder.closed]).toEqual([['-2 ok'], undefined]);
  }
});

test('a busy holder waits for no renewal', () => {
  const { world, holder } = holderOf(10_000);
  const renew = world.replica.renew.bind(world.replica);
  world.replica.renew = (lease, waiter) => world.time.setTimer(600, () => renew(lease, waiter));
  for (let round = 0; round < 100; round++) {
    world.time.advance(100);
    expect(holder.ask(OpCode.Exists, body.read('/')).error).toBe(0);
  }
});

test('a session without nodes reads between its pings without waiting for the log', () => {
  const world = new ServerWorld();
  const reader = world.connect();
  holdRenewals(world);
  world.time.advance(3400);
  expect(reader.ask(OpCode.Exists, body.read('/')).error).toBe(0);
});

test('replies and events that wait for a renewal keep their order', () => {
  const { world, holder } = holderOf(10_000);
  const confirm = holdRenewals(world);
  world.time.advance(3000);
  holder.send(OpCode.Exists, body.read('/a', true));
  world.connect().create('/a');
  holder.send(OpCode.Ping, undefined, Xid.Ping);
  expect(holder.take()).toEqual([]);
  confirm();
  expect(summary(holder.take())).toEqual(['2 error -101', 'created /a', '-2 ok']);
});

test.each([
  ['read', OpCode.Exists, body.read('/'), ['renew', 'hurry']],
  ['ping', OpCode.Ping, undefined, ['renew']],
])('a second renewal is hurried unless only pings wait for it: %s', (_, type, write, expected) => {
  const { world, holder } = holderOf(10_000);
  const confirm = holdRenewals(world);
  for (let round = 0; round < 2; round++) {
    world.time.advance(2000);
    holder.send(type, write);
    expect(holder.take()).toEqual([]);
  }
  const calls = [];
  world.replica.renew = () => calls.push('renew');
  world.replica.hurryRenewals = () => calls.push('hurry');
  confirm();
  expect([holder.take().length, calls]).toEqual([1, expected]);
});

test('a member that stops sends a waiting reply once the session is renewed, and then closes', () => {
  const { world, holder } = holderOf(10_000);
  const confirm = holdRenewals(world);
  world.time.advance(3000);
  holder.send(OpCode.Exists, body.read('/'));
  world.server.drain();
  expect([holder.take(), holder.closed]).toEqual([[], undefined]);
  confirm();
  expect([summary(holder.take()), holder.closed]).toEqual([['2 ok'], 'end']);
});

test('the replies before an unknown request wait for a renewal too', () => {
  const { world, holder } = holderOf(10_000);
  const confirm = holdRenewals(world);
  world.time.advance(3000);
  holder.segment(() => {
    holder.send(OpCode.Exists, body.read('/'));
    holder.send(999);
    holder.send(OpCode.Exists, body.read('/'));
  });
  expect([holder.take(), holder.closed]).toEqual([[], undefined]);
  confirm();
  expect([summary(holder.take()), holder.closed]).toEqual([['2 ok', '3 error -6'], 'end']);
});

test('a client that closes its session gets all replies without a renewal', () => {
  const { world, holder } = holderOf(10_000);
  const confirm = holdRenewals(world);
  world.time.advance(3000);
  holder.send(OpCode.Exists, body.read('/'));
  holder.send(OpCode.CloseSession);
  expect(summary(holder.take())).toEqual(['2 ok', '3 ok']);
  confirm();
  world.settle();
  expect(holder.closed).toBe('end');
});

test('a reply that is late reaches a client that does not ping meanwhile', () => {
  const { world, holder } = holderOf(4000);
  const submit = world.replica.submit.bind(world.replica);
  world.replica.submit = (command, waiter) => {
    world.time.setTimer(3500, () => submit(command, waiter));
    return 1;
  };
  holder.send(OpCode.SetData, body.setData('/', 'x'));
  world.time.advance(3500);
  expect(summary(holder.take())).toEqual(['2 ok']);
});

test('a contender that reads and then writes renews with its writes, which saves a sync', () => {
  const { world, holder } = holderOf(30_000);
  const renew = world.replica.renew.bind(world.replica);
  const renewedAt = new Set();
  let step = '';
  world.replica.renew = (lease, waiter) => {
    renewedAt.add(step);
    renew(lease, waiter);
  };
  for (let round = 0; round < 50; round++) {
    world.time.advance(90);
    step = 'read';
    holder.ask(OpCode.Exists, body.read('/'));
    step = 'write';
    holder.ask(OpCode.SetData, body.setData('/', 'x'));
  }
  expect([...renewedAt]).toEqual(['write']);
});
