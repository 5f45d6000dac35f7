import { afterEach, beforeEach, expect, it } from 'vitest';
import { type OpenServer, openServer } from './open-server.ts';
import { RawClient } from './raw-client.ts';

let server: OpenServer;
let client: RawClient;

beforeEach(async () => {
  server = await openServer();
  client = await RawClient.open(server.port);
});

afterEach(() => server.close());

const showTokens = () => client.call('CONFIG', 'SET', 'fence-key-suffix', ':fence');

it('takes a key that shows a token for no lock', async () => {
  await showTokens();
  await client.call('SET', 'l', 'me');
  expect(await client.call('LOCK', 'INFO', 'l:fence')).toBe('$-1\r\n');
});

it('serves nobody from a list that such a key hides', async () => {
  const waiting = await RawClient.open(server.port);
  waiting.send('BLPOP', 'l:fence', 'other', '0');
  await expect.poll(() => client.call('INFO', 'clients')).toContain('blocked_clients:1');
  await client.call('SELECT', '1');
  await client.call('RPUSH', 'l:fence', 'hidden');
  await client.call('RPUSH', 'other', 'x');
  await showTokens();
  expect(await client.call('SWAPDB', '0', '1')).toBe('+OK\r\n');
  expect(await waiting.next()).toBe('*2\r\n$5\r\nother\r\n$1\r\nx\r\n');
});
