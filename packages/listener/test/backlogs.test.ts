import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { expect, test } from 'vitest';
import { VirtualTime } from '../../replica/test/virtual-time.ts';
import { Backlogs, SocketOutput } from '../src/index.ts';

const MIB = 1024 * 1024;

function world() {
  const time = new VirtualTime();
  const backlogs = new Backlogs(time);
  const behind = (mebibytes: number) => {
    const consumer = {
      bytes: mebibytes * MIB,
      isClosed: false,
      backlogBytes: () => consumer.bytes,
      cutOff() {
        consumer.isClosed = true;
      },
    };
    backlogs.grew(consumer);
    return consumer;
  };
  return { time, backlogs, behind };
}

test('only a large backlog that does not move is closed', () => {
  const { time, backlogs, behind } = world();
  const [small, stalled, reading, caughtUp] = [behind(8), behind(9), behind(200), behind(200)];
  caughtUp.bytes = 0;
  for (let i = 0; i < 10; i++) {
    time.advance(50_000);
    backlogs.progressed(reading);
  }
  const closed = [small, stalled, reading, caughtUp].map(({ isClosed }) => isClosed);
  expect(closed).toEqual([false, true, false, false]);
});

test('when all backlogs are too large together, the one that stalled longest is closed', () => {
  const { time, backlogs, behind } = world();
  const consumers = [behind(250), behind(250), behind(250), behind(250)];
  time.advance(1000);
  backlogs.progressed(consumers[0]!);
  consumers.push(behind(250), behind(257));
  expect(consumers.map(({ isClosed }) => isClosed)).toEqual([
    false,
    true,
    false,
    false,
    false,
    true,
  ]);
});

test('a large write reports progress piece by piece, and arrives whole', async () => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const client = connect(server.address().port, '127.0.0.1');
  const [socket] = await once(server, 'connection');
  const output = new SocketOutput(socket);
  const unsent: number[] = [];
  socket.on('drain', () => unsent.push(output.unsentBytes));
  const chunks = [Buffer.alloc(40 * MIB, 'abcdefg'), Buffer.from('1'), Buffer.from('2')];
  output.write(chunks.slice(0, 2));
  output.write(chunks.slice(2));
  socket.on('drain', () => output.unsentBytes < 10 * MIB && output.end());
  expect(Buffer.concat(await client.toArray()).equals(Buffer.concat(chunks))).toBe(true);
  expect(unsent.filter((bytes) => bytes > 0).length).toBeGreaterThan(0);
  server.close();
});
