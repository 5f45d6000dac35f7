import { describe, expect, test } from 'vitest';
import { ErrorCode } from '../src/wire/errors.ts';
import { OpCode } from '../src/wire/opcodes.ts';
import { body, connectFrame } from './frames.ts';
import { ServerWorld, summary } from './server-world.ts';

describe('linearizable reads', () => {
  test('wait for their barrier, and neither they nor later writes change places', () => {
    const world = new ServerWorld({ linearizableReads: true });
    const client = world.connect();
    client.create('/n', '0');
    client.segment(() => {
      client.send(OpCode.GetData, body.read('/n'), 10);
      client.send(OpCode.GetData, body.read('/n'), 11);
      client.send(OpCode.SetData, body.setData('/n', '1'), 12);
      client.send(OpCode.GetData, body.read('/n'), 13);
      client.send(OpCode.Sync, body.path('/n'), 14);
      client.send(OpCode.SetData, body.setData('/n', '2'), 15);
      client.send(OpCode.GetData, body.read('/n'), 16);
    });
    const replies = client.take();
    expect(summary(replies)).toEqual([10, 11, 12, 13, 14, 15, 16].map((xid) => `${xid} ok`));
    const seen = [0, 1, 3, 6].map((at) => {
      const reply = replies[at];
      return reply?.kind === 'reply' ? Buffer.from(reply.body.buffer() ?? []).toString() : '';
    });
    expect(seen).toEqual(['0', '0', '1', '2']);
  });
});

describe('read-only mode', () => {
  test('without a majority, clients that ask for it read on and cannot write', () => {
    const world = new ServerWorld({ readOnlyMode: true });
    const before = world.connect();
    before.create('/n', 'x');
    world.replica.setContact(false);
    world.time.advance(2_000);
    expect(before.closed).toBe('destroy');
    const client = world.dial();
    expect(client.handshake({ readOnly: true }).readOnly).toBe(true);
    expect(client.ask(OpCode.GetData, body.read('/n')).error).toBe(0);
    expect(client.ask(OpCode.Ping).error).toBe(0);
    const change = client.ask(OpCode.SetData, body.setData('/n', 'y'));
    expect(change.error).toBe(ErrorCode.NotReadOnly);
    expect(client.ask(OpCode.Sync, body.path('/n')).error).toBe(ErrorCode.NotReadOnly);
    expect(world.server.answerWord('isro')).toBe('ro');
    world.replica.setContact(true);
    world.settle();
    expect(client.closed).toBe('destroy');
    expect(world.server.answerWord('isro')).toBe('rw');
  });

  test('others are sent away without an answer', () => {
    const world = new ServerWorld({ readOnlyMode: true });
    world.replica.setContact(false);
    world.time.advance(2_000);
    const client = world.dial();
    expect(() => client.handshake()).toThrow('no answer');
    expect(client.closed).toBe('destroy');
  });

  test.each([false, true])('a client waits through a short outage (readOnly: %s)', (readOnly) => {
    const world = new ServerWorld({ readOnlyMode: true });
    world.replica.setContact(false);
    world.time.advance(1_500);
    const client = world.dial();
    client.bytes(connectFrame({ readOnly }));
    world.time.advance(400);
    world.replica.setContact(true);
    world.settle();
    expect(client.readAnswer().readOnly).toBe(false);
    expect(client.ask(OpCode.Create, body.create('/n', 'x')).error).toBe(0);
  });

  test.each([
    [500, 2_000],
    [3_000, 3_000],
  ])('with a tickTime of %i, it begins %i ms into each outage', (tickMs, delayMs) => {
    const world = new ServerWorld({ readOnlyMode: true, tickMs });
    for (let outage = 0; outage < 2; outage++) {
      world.replica.setContact(false);
      world.time.advance(delayMs - 1);
      expect(world.server.answerWord('isro')).toBe('null');
      world.time.advance(1);
      expect(world.server.answerWord('isro')).toBe('ro');
      world.replica.setContact(true);
      world.settle();
    }
  });

  test('a session that lives may be read under, with its password', () => {
    const world = new ServerWorld({ readOnlyMode: true });
    const first = world.connect();
    const { sessionId, password } = first.answer!;
    world.replica.setContact(false);
    world.time.advance(2_000);
    const again = { sessionId, readOnly: true };
    expect(world.dial().handshake({ ...again, password }).sessionId).toBe(sessionId);
    const wrong = new Uint8Array(16);
    expect(() => world.dial().handshake({ ...again, password: wrong })).toThrow('no answer');
  });
});
