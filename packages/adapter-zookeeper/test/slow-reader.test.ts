// @module-tag change

import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, test } from 'vitest';
import { OpCode } from '../src/wire/opcodes.ts';
import { body, connectFrame, FrameSplitter, type MultiOperation, requestFrame } from './frames.ts';
import { openServer } from './open-server.ts';
import { ServerWorld } from './server-world.ts';

const watchAll = (frames) => frames.string('/').int(1);

/** A client on a real socket that only counts the frames it receives. */
async function countingClient(address: string) {
  const socket = connect(Number(address.split(':')[1]), '127.0.0.1');
  const input = new FrameSplitter();
  let count = 0;
  socket.on('data', (chunk) => {
    input.push(chunk);
    count += [...input.take()].length;
    socket.emit('counted');
  });
  socket.on('error', () => {}).on('close', () => socket.emit('counted'));
  /** Sends the frames, and gives the count once it is `until` or the connection is closed. */
  const send = async (frames: Buffer[], until = count + frames.length) => {
    if (frames.length > 0) socket.write(Buffer.concat(frames));
    while (count < until && !socket.destroyed) await once(socket, 'counted').catch(() => {});
    return count;
  };
  await send([connectFrame({ timeoutMs: 40_000 })]);
  return send;
}

test('a recursive watcher sees a session with 50,000 ephemerals of 200-byte names close', async () => {
  const server = await openServer({ sessionTimeoutMinMs: 600_000, sessionTimeoutMaxMs: 600_000 });
  const [owner, watcher] = [
    await countingClient(server.address),
    await countingClient(server.address),
  ];
  for (let batch = 0; batch < 50; batch++) {
    const creates = Array.from({ length: 1000 }, (_, i): MultiOperation => {
      return [OpCode.Create, body.create(`/${batch}-${i}`.padEnd(201, 'n'), '', 1)];
    });
    await owner([requestFrame(1, OpCode.Multi, body.multi(...creates))]);
  }
  await watcher([requestFrame(1, OpCode.AddWatch, watchAll)]);
  await owner([requestFrame(2, OpCode.CloseSession)]);
  expect(await watcher([], 50_002)).toBe(50_002);
  await server.close();
});

test('300 MB of pipelined reads behind a write reach a client that reads', async () => {
  const server = await openServer({ sessionTimeoutMinMs: 600_000, sessionTimeoutMaxMs: 600_000 });
  const client = await countingClient(server.address);
  await client([requestFrame(1, OpCode.Create, body.create('/large', 'x'.repeat(1_000_000)))]);
  const read = requestFrame(3, OpCode.GetData, body.read('/large'));
  const write = requestFrame(2, OpCode.Create, body.create('/small'));
  expect(await client([write, ...Array(300).fill(read)])).toBe(303);
  await server.close();
});

test('reads that wait for room do not see a write that was sent after them', () => {
  const client = new ServerWorld().connect();
  client.create('/large', 'x'.repeat(600_000));
  client.stalled = true;
  client.segment(() => {
    client.send(OpCode.Create, body.create('/small'));
    for (let i = 0; i < 5; i++) client.send(OpCode.GetData, body.read('/large'));
  });
  client.host.settle();
  client.send(OpCode.Delete, (frames) => frames.string('/large').int(-1));
  client.stalled = false;
  client.read(Number.POSITIVE_INFINITY);
  expect(client.take().map(({ error }) => error)).toEqual([0, 0, 0, 0, 0, 0, 0]);
});

/** A watcher with 20 MB of events that it has not read. */
function watcherBehind(world: ServerWorld) {
  const path = `/${'n'.repeat(100_000)}`;
  const [watcher, writer] = [world.connect({ timeoutMs: 40_000 }), world.connect()];
  watcher.ask(OpCode.AddWatch, watchAll);
  watcher.stalled = true;
  writer.create(path);
  for (let i = 0; i < 200; i++) writer.ask(OpCode.SetData, body.setData(path, ''));
  return watcher;
}

test('a watcher that reads slowly keeps its session, although its pings are not read', () => {
  const world = new ServerWorld();
  const watcher = watcherBehind(world);
  for (let second = 0; second < 150; second++) {
    watcher.send(OpCode.Ping, undefined, -2);
    watcher.read(50_000);
    world.time.advance(1000);
  }
  expect(watcher.closed).toBeUndefined();
});

test('a watcher that is behind and reads nothing is closed after a minute', () => {
  const world = new ServerWorld({ sessionTimeoutMinMs: 600_000, sessionTimeoutMaxMs: 600_000 });
  const watcher = watcherBehind(world);
  world.time.advance(55_000);
  expect(watcher.closed).toBeUndefined();
  world.time.advance(15_000);
  expect(watcher.closed).toBe('destroy');
});
