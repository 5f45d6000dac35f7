import { expect, test, vi } from 'vitest';
import { OpCode } from '../src/wire/opcodes.ts';
import { type Client, ServerWorld } from './server-world.ts';

const EPHEMERAL_SEQUENTIAL = 3;

function lockWith(contenders: number) {
  const world = new ServerWorld();
  const hints = { hurry: vi.fn(), attend: vi.fn() };
  const submit = vi.spyOn(Object.assign(world.replica, hints), 'submit');
  const isDeferred = (client: Client, path: string, flags = EPHEMERAL_SEQUENTIAL) => {
    client.create(path, '', flags);
    return (submit.mock.lastCall as unknown[])[2];
  };
  world.connect().create('/job');
  for (let i = 0; i < contenders; i++) isDeferred(world.connect(), '/job/a-lock-');
  return { world, isDeferred, ...hints };
}

const exists = (client: Client, watch: boolean) =>
  client.send(OpCode.Exists, (frames) => void frames.string('/job').bool(watch));

test("only a lock's contender with eight others ahead is deferred", () => {
  const { world, isDeferred } = lockWith(7);
  expect(isDeferred(world.connect(), '/job/a-lock-')).toBe(false);
  expect(isDeferred(world.connect(), '/job/a-lock-')).toBe(true);
  expect(isDeferred(world.connect(), '/job/a__lock__')).toBe(true);
  expect(isDeferred(world.connect(), '/job/member-')).toBe(false);
  expect(isDeferred(world.connect(), '/job/a-lock-', 2)).toBe(false);
});

test('a session that watches waits only in a longer queue, and keeps its member attentive', () => {
  const { world, isDeferred, attend } = lockWith(15);
  const client = world.connect();
  client.send(OpCode.Ping);
  expect([world.server.idle, attend.mock.calls.length]).toEqual([true, 0]);
  exists(client, true);
  expect([world.server.idle, attend.mock.calls.length]).toEqual([false, 1]);
  client.take();
  expect(isDeferred(client, '/job/a-lock-')).toBe(false);
  expect(isDeferred(client, '/job/a-lock-')).toBe(true);
});

test('a request behind a deferred create ends its wait', () => {
  const { world, hurry } = lockWith(8);
  const client = world.connect();
  client.segment(() => {
    client.send(OpCode.Create, (frames) => {
      frames.string('/job/a-lock-').string('').int(1).int(31).string('world').string('anyone');
      frames.int(EPHEMERAL_SEQUENTIAL);
    });
    exists(client, false);
  });
  expect(hurry).toHaveBeenCalledOnce();
});
