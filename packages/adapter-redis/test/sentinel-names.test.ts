import { readFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { freePort } from '../../../test/support/ports.ts';
import { openServer } from './open-server.ts';
import { RawClient } from './raw-client.ts';

async function openSentinel() {
  const port = await freePort();
  const logged: string[] = [];
  const server = await openServer({
    sentinelAddress: `127.0.0.1:${port}`,
    log: (_level, text) => logged.push(text),
  });
  onTestFinished(() => server.close());
  return { sentinel: await RawClient.open(port), logged };
}

it('names the flag once, when a client lists the masters as redis-py does', async () => {
  const { sentinel, logged } = await openSentinel();
  await sentinel.call('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'orders');
  expect(logged).toEqual([]);
  for (let i = 0; i < 3; i++) await sentinel.call('SENTINEL', 'MASTERS');
  expect(logged).toEqual([expect.stringMatching(/'mymaster'.*--redis-sentinel-name/)]);
  const page = readFileSync(
    new URL('../../../docs/compatibility/redis.md', import.meta.url),
    'utf8',
  );
  expect(page).toContain('--redis-sentinel-name');
});

it.each([
  ['GET-PRIMARY-ADDR-BY-NAME orders', 'GET-MASTER-ADDR-BY-NAME orders'],
  ['PRIMARY orders', 'MASTER orders'],
  ['PRIMARIES', 'MASTERS'],
])("answers Valkey's SENTINEL %s", async (valkey, redis) => {
  const { sentinel } = await openSentinel();
  const ask = (line: string) => sentinel.call('SENTINEL', ...line.split(' '));
  expect(await ask(valkey)).toBe(await ask(redis));
});
