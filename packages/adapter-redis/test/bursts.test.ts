// @module-tag release

import { once } from 'node:events';
import { connect } from 'node:net';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { type OpenServer, openServer } from './open-server.ts';
import { encode, RawClient } from './raw-client.ts';

let server: OpenServer;
let other: RawClient;
beforeEach(async () => {
  server = await openServer();
  other = await RawClient.open(server.port);
});
afterEach(() => server.close());

/** A client that reads all the time, but keeps only the count and the last bytes. */
function reader() {
  const socket = connect(server.port, '127.0.0.1');
  let [bytes, tail] = [0, ''];
  socket.on('data', (chunk) => {
    bytes += chunk.length;
    tail = (tail + chunk.subarray(-20).toString('latin1')).slice(-20);
    socket.emit('counted');
  });
  socket.on('error', () => {}).on('close', () => socket.emit('counted'));
  let marks = 0;
  /** Runs the commands and gives the bytes received so far, or `closed`. */
  const run = async (...commands: string[][]) => {
    const mark = `mark-${++marks}`;
    socket.write(Buffer.concat([...commands, ['PING', mark]].map(encode)));
    while (!tail.includes(mark) && !socket.destroyed) await once(socket, 'counted').catch(() => {});
    return socket.destroyed ? 'closed' : bytes;
  };
  return { socket, run };
}

it('reports the limit on connections that it was given', async () => {
  const larger = await openServer({ clientsMax: 50_000 });
  const client = await RawClient.open(larger.port);
  expect(await client.call('CONFIG', 'GET', 'maxclients')).toContain('50000');
  await larger.close();
});

const LONG_KEYS = Array.from({ length: 3000 }, (_, i) => `${i}`.padEnd(1000, 'k'));
const setLongKeys = () => other.call('MSET', ...LONG_KEYS.flatMap((key) => [key, '']));

it('a subscriber gets a message of 3 MB by each of its six patterns', async () => {
  const { run } = reader();
  await run(['PSUBSCRIBE', '*', 'c', 'c*', '*c', '?', '[c]']);
  expect(await other.call('PUBLISH', 'c', 'x'.repeat(3_000_000))).toBe(':6\r\n');
  expect(await run()).toBeGreaterThan(18_000_000);
});

it('a subscriber gets the keyspace events of a large transaction', async () => {
  await other.call('CONFIG', 'SET', 'notify-keyspace-events', 'KEA');
  const { run } = reader();
  await run(['PSUBSCRIBE', '*', '__key*']);
  await setLongKeys();
  expect(await run()).toBeGreaterThan(12_000_000);
});

it('a connection gets the invalidations that four others redirect to it', async () => {
  const target = reader();
  await target.run(['HELLO', '3'], ['CLIENT', 'SETNAME', 'target']);
  const id = /id=(\d+) .*name=target/.exec(await other.call('CLIENT', 'LIST'))![1]!;
  for (let i = 0; i < 4; i++)
    await reader().run(['CLIENT', 'TRACKING', 'ON', 'BCAST', 'REDIRECT', id]);
  await setLongKeys();
  expect(await target.run()).toBeGreaterThan(12_000_000);
});

it('a client with tracking gets a reply of 20 MB', async () => {
  await other.call('SET', 'large', 'x'.repeat(1_000_000));
  const mget = ['MGET', ...Array(20).fill('large')];
  const received = await reader().run(['HELLO', '3'], ['CLIENT', 'TRACKING', 'ON'], mget);
  expect(received).toBeGreaterThan(20_000_000);
});

it('a client may write a pipeline of 40 MB before it reads, as redis-py does', async () => {
  const { socket, run } = reader();
  socket.pause();
  const pipeline = Buffer.concat(Array(4000).fill(encode(['ECHO', 'x'.repeat(10_000)])));
  await new Promise((written) => socket.write(pipeline, written));
  socket.resume();
  expect(await run()).toBeGreaterThan(40_000_000);
});
