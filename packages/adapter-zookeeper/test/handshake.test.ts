import { beforeEach, describe, expect, test } from 'vitest';
import { OpCode } from '../src/wire/opcodes.ts';
import { body, connectFrame } from './frames.ts';
import { type Client, ServerWorld, summary } from './server-world.ts';

let world: ServerWorld;
let client: Client;

beforeEach(() => {
  world = new ServerWorld();
  client = world.connect();
});

describe('handshake', () => {
  test('timeouts are clamped to 2 and 20 ticks', () => {
    expect(world.dial().handshake({ timeoutMs: 1 }).timeoutMs).toBe(4000);
    expect(world.dial().handshake({ timeoutMs: -1 }).timeoutMs).toBe(4000);
    expect(world.dial().handshake({ timeoutMs: 10_000_000 }).timeoutMs).toBe(40_000);
  });

  test('session ids are positive and different', () => {
    const ids = [client, world.connect(), world.connect()].map((c) => c.answer?.sessionId ?? 0n);
    expect(new Set(ids).size).toBe(3);
    expect(ids.every((id) => id > 0n)).toBe(true);
  });

  test('requests right behind the connect request are answered after it', () => {
    const eager = world.dial();
    eager.segment(() => {
      eager.bytes(connectFrame());
      eager.send(OpCode.Create, body.create('/eager'));
      eager.send(OpCode.Exists, body.read('/eager'));
    });
    world.time.settle();
    eager.readAnswer();
    expect(summary(eager.take())).toEqual(['1 ok', '2 ok']);
  });

  test('a reattach keeps the session, renegotiates, and closes the older connection', () => {
    client.create('/e', '', 1);
    const { sessionId = 0n, password = Buffer.alloc(0) } = client.answer ?? {};
    const next = world.dial();
    const answer = next.handshake({ sessionId, password, timeoutMs: 6000 });
    expect(answer).toEqual({ sessionId, password, timeoutMs: 6000, readOnly: false });
    expect(client.closed).toBe('destroy');
    expect(next.ask(OpCode.Exists, body.read('/e')).error).toBe(0);
  });

  test('an unknown session and a wrong password get a timeout of 0 and no session', () => {
    const { sessionId = 0n } = client.answer ?? {};
    const none = { sessionId: 0n, password: Buffer.alloc(16) };
    const wrong = { ...none, timeoutMs: 0, readOnly: false };
    const thief = world.dial();
    expect(thief.handshake({ sessionId, password: new Uint8Array(16) })).toEqual(wrong);
    expect(thief.closed).toBe('end');
    const stranger = world.dial();
    expect(stranger.handshake({ sessionId: 99n })).toEqual(wrong);
    expect(client.closed).toBeUndefined();
  });

  test('a client that has seen a newer state waits for it, at most an election timeout', () => {
    const { zxid } = client.ask(OpCode.Exists, body.read('/'));
    const ahead = world.dial();
    ahead.bytes(connectFrame({ lastZxidSeen: zxid + 1 }));
    expect(ahead.take()).toEqual([]);
    client.create('/n');
    world.time.settle();
    expect(ahead.session.isOpen).toBe(true);
    const far = world.dial();
    far.bytes(connectFrame({ lastZxidSeen: 1_000_000 }));
    world.time.advance(999);
    expect(far.closed).toBeUndefined();
    world.time.advance(2);
    expect(far.closed).toBe('destroy');
  });

  test('a connection that does not finish its handshake is closed after ten seconds', () => {
    const slow = world.dial();
    slow.bytes(connectFrame().subarray(0, 20));
    world.time.advance(9_999);
    expect(slow.closed).toBeUndefined();
    world.time.advance(2);
    expect(slow.closed).toBe('destroy');
  });

  test.each(['new', 'resumed'])('of a %s session ends soon after the majority is lost', (kind) => {
    const { sessionId, password } = client.answer!;
    const moved = world.dial();
    moved.bytes(
      connectFrame({ timeoutMs: 6000, ...(kind === 'resumed' && { sessionId, password }) }),
    );
    world.replica.setContact(false);
    world.time.advance(800);
    expect(moved.closed).toBeUndefined();
    world.time.advance(400);
    expect(moved.closed).toBe('destroy');
  });

  test('a session whose client left before it was told is closed again', () => {
    const gone = world.dial();
    gone.bytes(connectFrame());
    gone.session.close();
    world.time.settle();
    expect(world.machine.leases(3)).toHaveLength(1);
  });
});
