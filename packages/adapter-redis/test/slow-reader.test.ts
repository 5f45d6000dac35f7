// @module-tag release

import { afterEach, beforeEach, expect, it } from 'vitest';
import { type OpenServer, openServer } from './open-server.ts';
import { RawClient } from './raw-client.ts';

/** More than the sockets between the two take. */
const LARGE_REPLIES = 24;

let server: OpenServer;
let slow: RawClient;
let other: RawClient;

beforeEach(async () => {
  // A whole pipeline has to start before the first of its replies fills the socket.
  server = await openServer({ isFair: false });
  [slow, other] = await Promise.all([RawClient.open(server.port), RawClient.open(server.port)]);
  await other.call('SET', 'large', 'x'.repeat(1_000_000));
  await slow.call('HELLO', '3');
});

afterEach(async () => {
  for (const client of [slow, other]) client.close();
  await server.close();
});

/** The commands have run, and their replies wait behind large ones that are not read. */
async function holdBack(commands: string): Promise<void> {
  slow.pause();
  slow.write(`DEL ran\r\n${'GET large\r\n'.repeat(LARGE_REPLIES)}${commands}\r\nSET ran 1\r\n`);
  while ((await other.call('EXISTS', 'ran')) !== ':1\r\n');
}

async function shortReplies(count: number): Promise<string[]> {
  slow.resume();
  const replies: string[] = [];
  for (let i = 0; i < count + LARGE_REPLIES; i++) replies.push(await slow.next());
  return replies.filter(({ length }) => length < 100).map((text) => text.replace(/\s+/g, ' '));
}

it('tells that a key has changed only after the reply that has its former value', async () => {
  await other.call('SET', 'k', 'old');
  await slow.call('CLIENT', 'TRACKING', 'ON');
  await holdBack('GET k');
  await other.call('SET', 'k', 'new');
  expect(await shortReplies(4)).toEqual([':0 ', '$3 old ', '+OK ', '>2 $10 invalidate *1 $1 k ']);
});

it('tells the token of a lock that was taken behind replies not yet read', async () => {
  await slow.call('CLIENT', 'FENCING', 'ON');
  await holdBack('SET lock me NX PX 9000');
  expect((await shortReplies(4)).join('')).toMatch(/fence \$4 lock :\d+ :9000 .*\+OK/);
});

it('closes it when many messages wait behind its replies and it reads nothing', async () => {
  await slow.call('SUBSCRIBE', 'c');
  await holdBack('GET k');
  for (let i = 0; i < 10; i++) await other.call('PUBLISH', 'c', 'x'.repeat(1_000_000));
  for (let second = 0; second < 130; second += 5) {
    server.clock.advance(5000);
    await other.call('PING');
  }
  expect(await other.call('PUBLISH', 'c', '')).toBe(':0\r\n');
});
