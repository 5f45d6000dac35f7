import { afterAll, beforeAll, expect, it } from 'vitest';
import { connected } from './connected.ts';
import { type OpenServer, openServer } from './open-server.ts';
import { RawClient } from './raw-client.ts';

const ENTRIES = 2000;

let server: OpenServer;
let client: RawClient;

beforeAll(async () => {
  server = await openServer();
  client = await RawClient.open(server.port);
});

afterAll(async () => {
  client.close();
  await server.close();
});

const bulk = (text: string) => `$${text.length}\r\n${text}\r\n`;
const array = (items: readonly string[]) => `*${items.length}\r\n${items.join('')}`;
const entry = (ms: number) => array([bulk(`${ms}-0`), array([bulk('n'), bulk(`${ms}`)])]);

async function fill(key: string): Promise<void> {
  for (let ms = 1; ms <= ENTRIES; ms++) client.send('XADD', key, `${ms}`, 'n', `${ms}`);
  for (let ms = 1; ms <= ENTRIES; ms++) expect(await client.next()).toBe(bulk(`${ms}-0`));
}

it.each([
  [8, 'exceeds its budget'],
  [9, ':0'],
])('at level %i, XDEL of 15,000 ids gets %j', async (level, reply) => {
  const { client } = await connected({}, undefined, level);
  await client.call('XADD', 'short', '2', 'n', '2');
  expect(await client.call('XDEL', 'short', ...Array(15_000).fill('1'))).toContain(reply);
});

it('finds, counts and removes entries of a long stream', async () => {
  await fill('long');
  const ids = Array.from({ length: ENTRIES }, (_, i) => i + 1);
  expect(await client.call('XRANGE', 'long', '-', '+')).toBe(array(ids.map(entry)));
  expect(await client.call('XRANGE', 'long', '(700', '703')).toBe(
    array([701, 702, 703].map(entry)),
  );
  expect(await client.call('XREVRANGE', 'long', '1500', '-', 'COUNT', '2')).toBe(
    array([1500, 1499].map(entry)),
  );
  expect(await client.call('XDEL', 'long', '1500', '1499', '5000', '1')).toBe(':3\r\n');
  expect(await client.call('XREVRANGE', 'long', '1501', '-', 'COUNT', '2')).toBe(
    array([1501, 1498].map(entry)),
  );
  expect(await client.call('COPY', 'long', 'copy')).toBe(':1\r\n');
  expect(await client.call('XTRIM', 'long', 'MINID', '1990')).toBe(`:${1989 - 3}\r\n`);
  expect(await client.call('XLEN', 'long')).toBe(':11\r\n');
  expect(await client.call('XTRIM', 'long', 'MAXLEN', '0')).toBe(':11\r\n');
  expect(await client.call('XADD', 'long', '2000', 'n', '2000')).toContain('equal or smaller');
  expect(await client.call('XLEN', 'copy')).toBe(`:${ENTRIES - 3}\r\n`);
});

it('trims a hundred at a time where that is enough', async () => {
  await fill('events');
  expect(await client.call('XTRIM', 'events', 'MAXLEN', '~', '1950')).toBe(':0\r\n');
  expect(await client.call('XTRIM', 'events', 'MAXLEN', '~', '1850')).toBe(':100\r\n');
  expect(await client.call('XTRIM', 'events', 'MINID', '~', '350')).toBe(':200\r\n');
  expect(await client.call('XTRIM', 'events', 'MAXLEN', '~', '0', 'LIMIT', '250')).toBe(':200\r\n');
  expect(await client.call('XTRIM', 'events', 'MAXLEN', '~', '0')).toBe(':1500\r\n');
  expect(await client.call('EXISTS', 'events')).toBe(':1\r\n');
});

it('reads a stream that is named twice behind the first ID', async () => {
  const reader = await RawClient.open(server.port);
  reader.send('XREAD', 'BLOCK', '0', 'STREAMS', 'twice', 'twice', '1', '99');
  while (!(await client.call('INFO', 'clients')).includes('blocked_clients:1\r'));
  await client.call('XADD', 'twice', '7', 'n', '7');
  expect(await reader.next()).toBe(array([array([bulk('twice'), array([entry(7)])])]));
  reader.close();
});

it('wakes every reader of a stream, and none of them waits twice', async () => {
  const readers = await Promise.all(Array.from({ length: 50 }, () => RawClient.open(server.port)));
  for (const reader of readers) reader.send('XREAD', 'BLOCK', '0', 'STREAMS', 'news', '$');
  while (!(await client.call('INFO', 'clients')).includes('blocked_clients:50\r'));
  await client.call('XADD', 'news', '7', 'n', '7');
  for (const reader of readers) {
    expect(await reader.next()).toBe(array([array([bulk('news'), array([entry(7)])])]));
    reader.close();
  }
});
