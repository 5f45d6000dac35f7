// KEYS and SCAN with a pattern that has a fixed beginning.

import { fromByteString, takeWork } from '@lockstep/model';
import { LocalCheckpoint, submitted } from '@lockstep/replica';
import {
  createStateMachine,
  encodeSetOption,
  FEATURE_LEVEL,
  type LiveRecord,
  TRANSACTION_STEPS_OPTION,
} from '@lockstep/state-machine';
import { addTenant } from '@lockstep/tenants/testing';
import { expect, it, onTestFinished } from 'vitest';
import { redisExtension } from '../src/index.ts';
import { ScanIndex } from '../src/state/scan.ts';
import { OVER_BUDGET } from '../src/wire/errors.ts';
import { connected } from './connected.ts';
import { BOOTSTRAP, type OpenServer, openServer } from './open-server.ts';
import { RawClient } from './raw-client.ts';

const OVER = `-${OVER_BUDGET}\r\n`;
const names = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, i) => `${prefix}${i}`);

async function serve(keys: string[], level = FEATURE_LEVEL): Promise<OpenServer> {
  const { server, client } = await connected({}, undefined, level);
  for (let from = 0; from < keys.length; from += 5000) {
    await client.call('MSET', ...keys.slice(from, from + 5000).flatMap((key) => [key, 'v']));
  }
  return server;
}

async function connect(keys: string[], level = FEATURE_LEVEL): Promise<RawClient> {
  return RawClient.open((await serve(keys, level)).port);
}

const scanAll = (pattern: string, count: number): string[] => [
  'EVAL',
  `local cursor, found = '0', {}
  repeat
    local page = redis.call('scan', cursor, 'match', ARGV[1], 'count', ARGV[2])
    assert(#page[2] <= tonumber(ARGV[2]))
    for _, key in ipairs(page[2]) do found[#found + 1] = key end
    cursor = page[1]
  until cursor == '0'
  return found`,
  '0',
  pattern,
  `${count}`,
];

it('finds the same keys in the same order as a search of the whole database', async () => {
  const odd = ['a', 'a*', 'a*b', 'a\\', 'a\\b', 'a[', 'a\xff', 'a\xff\xff', 'b', 'a\nb', ''];
  const long = 'l'.repeat(300);
  const keys = [...odd, ...names('a:', 200), ...names('b:', 200), `${long}1`, `${long}2`];
  const [old, client] = [await connect(keys, 7), await connect(keys)];
  const patterns = ['a', 'a*', 'a\\**', 'a\\', 'a\\\\*', 'a\\[', 'a\xff*', 'a\\\n?', 'a:1?', 'c*'];
  for (const pattern of [...patterns, 'a:[1-3]', '\\a:7*', 'a:*9', `${long}1*`, '']) {
    const expected = await old.call('KEYS', pattern);
    expect(await client.call('KEYS', pattern), pattern).toBe(expected);
    for (const count of [3, 1000]) {
      expect(await client.call(...scanAll(pattern, count)), pattern).toBe(expected);
    }
  }
});

it.each([
  [7, OVER],
  [8, ':1\r\n'],
])('at level %i, a script that searches 5,000 keys 50 times gets %j', async (level, reply) => {
  const client = await connect([...names('result:', 5000), 'acks:7'], level);
  for (const search of [
    "n = n + #redis.call('keys', 'acks:' .. i .. '*')",
    `local cursor = '0' repeat
      local page = redis.call('scan', cursor, 'match', 'acks:' .. i .. '*')
      cursor, n = page[1], n + #page[2]
    until cursor == '0'`,
  ]) {
    const script = `local n = 0 for i = 1, 50 do ${search} end return n`;
    expect(await client.call('EVAL', script, '0')).toBe(reply);
  }
});

it("sees a script's own writes, and none that were undone", async () => {
  const client = await connect(['job:1', 'job:2']);
  const change = "redis.call('del', 'job:1') redis.call('rename', 'job:2', 'job:3')";
  const before = await client.call('KEYS', 'job:*');
  for (const writes of [change, `${change} redis.call('flushdb')`]) {
    const endless = `${writes} while true do redis.call('keys', 'job:*') end`;
    expect(await client.call('EVAL', endless, '0')).toBe(OVER);
    expect(await client.call('KEYS', 'job:*')).toBe(before);
  }
  const script = `${change} return redis.call('keys', 'job:*')`;
  expect(await client.call('EVAL', script, '0')).toBe('*1\r\n$5\r\njob:3\r\n');
});

/** Searches, and then loops. The longest loop that fits shows what the search was charged. */
const searchAndLoop = (pattern: string, loops: number): string[] => [
  'EVAL',
  `local found = { redis.call('keys', ARGV[1]), redis.call('scan', 0, 'match', ARGV[1]) }
  for i = 1, ARGV[2] + 0 do end
  return found`,
  '0',
  pattern,
  `${loops}`.padStart(9, '0'),
];

async function loopsMax(server: OpenServer, client: RawClient, pattern: string): Promise<number> {
  await submitted(server.replica, encodeSetOption(TRANSACTION_STEPS_OPTION.name, 30_000));
  let [low, high] = [0, 2 ** 17];
  while (high - low > 1) {
    const middle = (low + high) / 2;
    if ((await client.call(...searchAndLoop(pattern, middle))) === OVER) high = middle;
    else low = middle;
  }
  expect(low).toBeGreaterThan(0);
  return low;
}

async function reloaded({ checkpoint }: OpenServer): Promise<RawClient> {
  const extensions = [redisExtension];
  const machine = createStateMachine({
    extensions,
    image: new LocalCheckpoint(),
    bootstrap: BOOTSTRAP,
  });
  for (const { key, value } of checkpoint.records()) machine.load(fromByteString(key), value);
  machine.loaded();
  const server = await openServer({}, machine);
  onTestFinished(() => server.close());
  return RawClient.open(server.port);
}

it('gives the same reply for the same steps after a reload from the checkpoint', async () => {
  const server = await serve(names('key:', 12_000));
  const client = await RawClient.open(server.port);
  const loops = await loopsMax(server, client, 'key:77*');
  for (const words of [loops, loops + 1].map((count) => searchAndLoop('key:77*', count))) {
    expect(await (await reloaded(server)).call(...words)).toBe(await client.call(...words));
  }
});

it("does not tell a tenant by its charge how other tenants' keys begin", async () => {
  const server = await serve([...names('other:a', 50), 'pay:1']);
  const client = await RawClient.open(server.port);
  await client.call('AUTH', (await addTenant(server.replica, 'pay', {})).secret);
  const loops = (pattern: string): Promise<number> => loopsMax(server, client, pattern);
  expect(await loops('other:a*')).toBe(await loops('other:b*'));
  expect(await loops('pay:*')).toBeGreaterThan(await loops('other:b*'));
});

it('follows changes while the keys are only partly sorted, and counts the work', () => {
  const index = new ScanIndex();
  const record = { deadline: 0, value: { kind: 'list' } } as LiveRecord;
  const keys = new Set(names('k', 35_000));
  for (const key of keys) index.changed(key, undefined, record);
  takeWork();
  for (let round = 0; round < 6; round++) {
    const expected = [...keys].filter((key) => key.startsWith('k77')).sort();
    expect(index.withPrefix('k77', expected.length)?.sort()).toEqual(expected);
    if (round === 0) expect(takeWork()).toBeGreaterThan(5 * keys.size);
    if (round % 2 === 1) expect(index.withPrefix('k77', expected.length - 1)).toBeUndefined();
    for (const key of expected.filter((_, i) => i % 3 === 0)) {
      keys.delete(key);
      index.changed(key, record, undefined);
      keys.add(`${key}:${round}`);
      index.changed(`${key}:${round}`, undefined, record);
    }
  }
});
