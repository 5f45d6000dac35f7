import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { setImmediate } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { type Listener, listen } from '../src/index.ts';

/** A connection whose server pauses at every chunk. */
async function connection() {
  const chunks: Buffer[] = [];
  let accepted: Socket | undefined;
  const accept = (socket: Socket) => {
    accepted = socket.on('data', (chunk) => {
      chunks.push(chunk);
      socket.pause();
    });
  };
  const listener = await new Promise<Listener>((resolve, reject) =>
    listen({ address: '127.0.0.1:0', flag: '--listen-x' }, accept, (error, opened) =>
      opened === undefined ? reject(error) : resolve(opened),
    ),
  );
  const client = connect(listener.port, '127.0.0.1');
  await expect.poll(() => accepted).toBeDefined();
  onTestFinished(() => {
    client.destroy();
    accepted!.destroy();
    listener.close(() => {});
  });
  return { client, server: accepted!, chunks };
}

it('a socket that is paused during a large chunk reads no more until it is resumed', async () => {
  const { client, server, chunks } = await connection();
  const sent = Buffer.from(Array.from({ length: 500_000 }, (_, i) => i % 251));
  const first = once(server, 'data');
  client.write(sent);
  await first;
  for (let i = 0; i < 10; i++) await setImmediate();
  expect(server.bytesRead).toBe(chunks[0]!.length);

  while (Buffer.concat(chunks).length < sent.length) await once(server.resume(), 'data');
  expect(Buffer.concat(chunks).equals(sent)).toBe(true);
});

it('a paused socket adds no listener for each further chunk that TLS has decrypted', async () => {
  const { client, server, chunks } = await connection();
  server.push(Buffer.alloc(10_000));
  for (let i = 0; i < 20; i++) {
    server.push(Buffer.alloc(1));
    await setImmediate();
  }
  expect(server.listenerCount('resume')).toBe(1);

  client.write('end');
  while (!chunks.join('').endsWith('end')) await once(server.resume(), 'data');
  expect(chunks.join('')).toHaveLength(10_023);
});

it('a socket whose large first chunk is only looked at reads on', async () => {
  const { client, server } = await connection();
  server.removeAllListeners('data').on('readable', () => server.read());
  client.end(Buffer.alloc(500_000));
  await once(server, 'close');
  expect(server.bytesRead).toBe(500_000);
});

it('a socket that is paused during a small chunk notices a disconnect', async () => {
  const { client, server, chunks } = await connection();
  client.end('ping');
  await once(server, 'close');
  expect(chunks.join()).toBe('ping');
});

it('keeps the order of short chunks around a pause, and reads on after a full buffer', async () => {
  const { client, server, chunks } = await connection();
  client.write('first');
  await once(server, 'data');
  client.write('second');
  await expect.poll(() => server.readableLength).toBe(6);
  expect(chunks.join()).toBe('first');

  const rest = 'x'.repeat(300_000);
  client.write(rest);
  await expect.poll(() => server.readableLength >= server.readableHighWaterMark).toBe(true);
  while (chunks.join('').length < 11 + rest.length) await once(server.resume(), 'data');
  expect(chunks.join('')).toBe(`firstsecond${rest}`);
});
