import { LockstepError } from '@lockstep/model';
import { beforeEach, describe, expect, test, vi } from 'vitest';
import { OpCode, Xid } from '../src/wire/opcodes.ts';
import { body, connectFrame } from './frames.ts';
import { type Client, ServerWorld, summary } from './server-world.ts';

let world: ServerWorld;
let client: Client;

beforeEach(() => {
  world = new ServerWorld();
  client = world.connect();
});

describe('session life', () => {
  test('a silent session expires with its ephemeral nodes and tells their watchers', () => {
    client.create('/e', '', 1);
    const watcher = world.connect({ timeoutMs: 40_000 });
    watcher.ask(OpCode.Exists, body.read('/e', true));
    watcher.ask(OpCode.GetChildren, body.read('/', true));
    world.time.advance(9_900);
    expect(watcher.take()).toEqual([]);
    world.time.advance(5_000);
    expect(summary(watcher.take())).toEqual(['deleted /e', 'children /']);
    expect(client.closed).toBe('destroy');
    const { sessionId = 0n, password = Buffer.alloc(0) } = client.answer ?? {};
    expect(world.dial().handshake({ sessionId, password }).timeoutMs).toBe(0);
  });

  test.each([
    ['pings', OpCode.Ping],
    ['reads', OpCode.Exists],
  ])('a session lives for ever on %s alone', (_name, type) => {
    client.create('/e', '', 1);
    for (let round = 0; round < 20; round++) {
      world.time.advance(6000);
      client.send(type, type === OpCode.Ping ? undefined : body.read('/e'));
      expect(client.take().map((m) => m.kind === 'reply' && m.error)).toEqual([0]);
    }
  });

  test('a frame shortly after a renewal counts from its own time', () => {
    world.time.advance(5000);
    client.ask(OpCode.Exists, body.read('/'));
    world.time.advance(1000);
    client.ask(OpCode.Exists, body.read('/'));
    world.time.advance(9_900);
    expect(client.closed).toBeUndefined();
    world.time.advance(4_000);
    expect(client.closed).toBe('destroy');
  });

  test.each([
    [1599, ['-2 ok']],
    [1601, []],
  ])('without a further renewal, a ping after %i ms gets %j', (ms, replies) => {
    world.replica.renew = () => undefined;
    world.time.advance(ms);
    client.send(OpCode.Ping, undefined, Xid.Ping);
    expect(summary(client.take())).toEqual(replies);
  });

  test('losing the connection does not end the session', () => {
    client.create('/e', '', 1);
    client.session.close();
    expect(world.connect().ask(OpCode.Exists, body.read('/e')).error).toBe(0);
  });

  test('out of contact with the majority nobody is answered, and soon all connections close', () => {
    world.replica.setContact(false);
    client.send(OpCode.Exists, body.read('/'));
    world.time.advance(1_600);
    expect(client.take()).toEqual([]);
    expect(client.closed).toBeUndefined();
    world.time.advance(100);
    expect(client.closed).toBe('destroy');
    const late = world.dial();
    late.bytes(connectFrame());
    expect(late.closed).toBeUndefined();
    // Read on, so that it is noticed when its client leaves.
    expect(late.paused).toBe(false);
    world.time.advance(1001);
    expect(late.closed).toBe('destroy');
  });

  test('a moment without contact costs nobody a connection', () => {
    Object.assign(world.replica, { inContact: false });
    client.send(OpCode.Ping, undefined, Xid.Ping);
    client.send(OpCode.Exists, body.read('/'));
    world.time.advance(1_000);
    expect(client.take()).toEqual([]);
    // The replica need not have noticed it.
    Object.assign(world.replica, { inContact: true });
    world.time.advance(100);
    expect(summary(client.take())).toEqual(['-2 ok', '1 ok']);
    expect(client.paused).toBe(false);
    expect(client.closed).toBeUndefined();
  });

  test('a member that stood still for long answers nobody until their session is renewed', () => {
    world.replica.renew = () => undefined;
    const nowMs = world.time.monotonicMs() + 8_000;
    vi.spyOn(world.time, 'monotonicMs').mockImplementation(() => nowMs);
    Object.assign(world.replica, { inContact: false });
    client.send(OpCode.Ping, undefined, Xid.Ping);
    world.replica.setContact(true);
    expect(client.take()).toEqual([]);
  });

  test('a ping behind a write is not answered once the session may have ended elsewhere', () => {
    let passedMs = 0;
    const { replica, time } = world;
    const nowMs = time.monotonicMs();
    vi.spyOn(time, 'monotonicMs').mockImplementation(() => nowMs + passedMs);
    const submit = replica.submit.bind(replica);
    vi.spyOn(replica, 'submit').mockImplementation((command, waiter) =>
      submit(command, {
        failed: (error) => waiter?.failed(error),
        // The member stood still, and the log that it had was applied first.
        applied(outcome) {
          passedMs = 12_000;
          Object.assign(replica, { inContact: false });
          waiter?.applied(outcome);
        },
      }),
    );
    client.segment(() => {
      client.send(OpCode.Create, body.create('/n'));
      client.send(OpCode.Ping, undefined, Xid.Ping);
    });
    expect(client.take()).toEqual([]);
  });

  test('very many connections close in parts, and none of them is served meanwhile', () => {
    const clients = [client, ...Array.from({ length: 29 }, () => world.connect())];
    let busyMs = 0;
    vi.spyOn(world.time, 'monotonicMs').mockImplementation(() => busyMs);
    for (const one of clients) {
      const destroy = one.destroy.bind(one);
      one.destroy = () => {
        busyMs += 1;
        destroy();
      };
    }
    const left = (): number => clients.filter(({ closed }) => closed === undefined).length;
    world.replica.skip(1, 5);
    expect(left()).toBe(20);
    const last = clients.at(-1)!;
    last.send(OpCode.Ping, undefined, Xid.Ping);
    world.time.step();
    expect(left()).toBe(10);
    expect(last.take()).toEqual([]);
    expect(left()).toBe(0);
  });

  test.each([
    ['clients', 0, 32],
    // These also have the lanes for renewals and for rested flows.
    ['idle clients', 1000, 64],
  ])('answers to very many %s leave in parts', (_, idleMs, partMs) => {
    const clients = Array.from({ length: 100 }, () => world.connect());
    world.time.advance(idleMs);
    const startMs = world.time.monotonicMs();
    let busyMs = 0;
    vi.spyOn(world.time, 'monotonicMs').mockImplementation(() => startMs + busyMs);
    for (const one of clients) {
      const write = one.write.bind(one);
      one.write = (chunks) => {
        busyMs += 1;
        write(chunks);
      };
      one.send(OpCode.Ping, undefined, Xid.Ping);
    }
    world.time.step();
    expect(busyMs).toBeGreaterThan(0);
    expect(busyMs).toBeLessThanOrEqual(partMs);
    for (const one of clients) expect(summary(one.take())).toEqual(['-2 ok']);
  });

  test.each([
    ['two thirds of the timeout after the last confirmed one', 3000, 6600],
    ['a quarter of the timeout after a late ping', 6700, 9100],
  ])('a connection whose renewal is not confirmed closes %s', (_, pingMs, openMs) => {
    world.replica.renew = () => undefined;
    world.time.advance(pingMs);
    client.send(OpCode.Ping);
    world.time.advance(openMs - pingMs);
    expect([client.take(), client.closed]).toEqual([[], undefined]);
    world.time.advance(400);
    expect([client.take(), client.closed]).toEqual([[], 'destroy']);
    const { sessionId = 0n, password = Buffer.alloc(0) } = client.answer ?? {};
    expect(world.dial().handshake({ sessionId, password }).timeoutMs).toBeGreaterThan(0);
  });

  describe.each([
    ['a ping', OpCode.Ping, undefined],
    ['a read', OpCode.Exists, body.read('/')],
    ['a sync', OpCode.Sync, body.path('/')],
  ])('%s after a silence of over two thirds of the timeout', (_name, type, write) => {
    let renewals = [];

    beforeEach(() => {
      renewals = [];
      world.replica.renew = (_lease, waiter) => renewals.push(waiter);
      world.time.advance(7000);
      client.send(type, write);
      client.send(type, write);
      world.time.advance(1000);
    });

    test('is answered once the session is renewed', () => {
      expect(client.take()).toEqual([]);
      expect(renewals).toHaveLength(1);
      renewals[0].renewed(true);
      expect(summary(client.take())).toEqual(['1 ok', '2 ok']);
      expect(client.closed).toBeUndefined();
    });

    test('is not answered if the session had expired', () => {
      renewals[0].renewed(false);
      expect(client.take()).toEqual([]);
      expect(client.closed).toBe('destroy');
    });

    test('is not answered if the renewal fails, until another succeeds', () => {
      renewals[0].failed(new LockstepError('UNKNOWN_OUTCOME'));
      world.time.advance(250);
      expect(client.take()).toEqual([]);
      renewals[1].renewed(true);
      expect(summary(client.take())).toEqual(['1 ok', '2 ok']);
    });
  });

  test('a session lives for ever on pings that come late', () => {
    for (let round = 0; round < 20; round++) {
      world.time.advance(9900);
      expect(client.ask(OpCode.Ping).error).toBe(0);
    }
  });

  test('a write and a ping after a long silence are both answered', () => {
    world.time.advance(7000);
    client.segment(() => {
      client.send(OpCode.Create, body.create('/n'));
      client.send(OpCode.Ping, undefined, Xid.Ping);
    });
    expect(summary(client.take())).toEqual(['1 ok', '-2 ok']);
  });

  test('a session that its member learns of when it may be over already is not opened', () => {
    const { sessionId = 0n, password = Buffer.alloc(0) } = client.answer ?? {};
    const submit = world.replica.submit.bind(world.replica);
    let tell: (() => void) | undefined;
    world.replica.submit = (command, waiter) =>
      submit(command, {
        applied: (outcome) => {
          tell = () => waiter?.applied(outcome);
        },
        failed: (error) => waiter?.failed(error),
      });
    const attach = (learnedAfterMs: number): Client => {
      const late = world.dial();
      late.bytes(connectFrame({ sessionId, password }));
      late.send(OpCode.Ping, undefined, Xid.Ping);
      world.time.advance(learnedAfterMs);
      tell?.();
      world.time.settle();
      return late;
    };
    world.replica.renew = () => undefined;
    const open = attach(4_900);
    expect(open.readAnswer().timeoutMs).toBe(10_000);
    expect(open.take(), 'its time counts from the command').toEqual([]);
    const late = attach(5_000);
    world.time.advance(3000);
    expect([late.writes, late.closed], 'neither the answer nor the ping').toEqual([0, 'destroy']);
  });

  test('a handshake that waits for contact goes on as soon as there is some', () => {
    world.replica.setContact(false);
    const early = world.dial();
    early.bytes(connectFrame());
    world.time.advance(500);
    world.replica.setContact(true);
    world.time.advance(1);
    expect(early.readAnswer().timeoutMs).toBeGreaterThan(0);
    expect(early.closed).toBeUndefined();
  });

  test('a skipped stretch of events closes the connections', () => {
    world.replica.skip(1, 5);
    expect(client.closed).toBe('destroy');
  });

  test('an unknown outcome closes the connection', () => {
    client.send(OpCode.Create, body.create('/n'));
    world.replica.failPending('UNKNOWN_OUTCOME');
    expect(client.closed).toBe('destroy');
  });
});
