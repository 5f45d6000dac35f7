// @module-tag change

import { expect, it } from 'vitest';
import { OVER_BUDGET } from '../src/wire/errors.ts';
import { connected } from './connected.ts';
import type { RawClient } from './raw-client.ts';

const OVER = `-${OVER_BUDGET}\r\n`;

async function connect(level: number, steps = 1_000_000): Promise<RawClient> {
  const options = { 'transaction-steps': steps };
  const { client } = await connected({}, undefined, level, level, { options });
  return client;
}

async function fill(client: RawClient, count: number, call: string): Promise<void> {
  for (let from = 0; from < count; from += 50) {
    const script = `for i = ARGV[1] + 1, ARGV[1] + 50 do redis.call(${call}) end return 1`;
    expect(await client.call('EVAL', script, '0', String(from))).toBe(':1\r\n');
  }
}

/** What a sliding-window rate limiter does when all its permits have expired. */
const RELEASE = `
  local sum = 0
  for _, permit in ipairs(redis.call('zrangebyscore', 'z', 0, 1e9)) do
    local _, count = struct.unpack('Bc0I', permit)
    sum = sum + count
  end
  redis.call('zremrangebyscore', 'z', 0, 1e9)
  return sum`;

it.each([
  [5, 5000, OVER],
  [6, 20_000, ':20000\r\n'],
])('at level %i, a rate limiter with %i expired permits gets %j', async (level, count, reply) => {
  const client = await connect(level);
  await fill(client, count, "'zadd', 'z', i, struct.pack('Bc0I', 16, ('%016d'):format(i), 1)");
  expect(await client.call('EVAL', RELEASE, '0')).toBe(reply);
});

it.each([5, 6])('at level %i, a trim in MULTI has credit only from level 6', async (level) => {
  const client = await connect(level, 100_000);
  await fill(client, 2000, "'zadd', 'z', i, 'job' .. i");
  await client.call('MULTI');
  await client.call('ZREMRANGEBYRANK', 'z', '0', '-2');
  await client.call('ZCARD', 'z');
  expect(await client.call('EXEC')).toBe(level < 6 ? OVER : '*2\r\n:1999\r\n:1\r\n');
});

it('gives no credit for endless work, own elements, bytes or later commands', async () => {
  const client = await connect(6, 100_000);
  await fill(client, 2000, "'rpush', 'l', i");
  await client.call('SET', 'large', 'x'.repeat(1_000_000));
  for (const script of [
    "while redis.call('llen', 'l') > 0 do end",
    "redis.call('lrem', 'l', 1, 7) while true do end",
    "for i = 1, 1000 do redis.call('rpush', 'new', i) end",
    "redis.call('llen', 'l') for i = 1, 8 do redis.call('copy', 'large', i) end",
  ]) {
    expect(await client.call('EVAL', script, '0'), script).toBe(OVER);
  }
  await client.call('MULTI');
  await client.call('LTRIM', 'l', '1', '-1');
  await client.call('LPOP', 'l', '1500');
  expect(await client.call('EXEC')).toBe(OVER);
  expect(await client.call('LLEN', 'l')).toBe(':2000\r\n');
});

it('lets a script remove every item of a list by value, in any order', async () => {
  const client = await connect(6);
  await fill(client, 5000, "'rpush', 'l', i");
  const script = `
    for i = 1, 5000 do
      assert(redis.call('lrem', 'l', 1, i * 1237 % 5000 + 1) == 1)
      assert(redis.call('llen', 'l') == 5000 - i)
    end
    return redis.call('exists', 'l')`;
  expect(await client.call('EVAL', script, '0')).toBe(':0\r\n');
});

it.each([
  '',
  "error('stop')",
  "call('lindex', 'l', 100)",
  "call('lrem', 'l', -2, 3)",
  "call('rpush', 'l', 3)",
  "call('rename', 'l', 'm')",
  "call('sort', 'm', 'store', 'l')",
  "call('flushdb')",
  "call('select', 1)",
])('LREM around `%s` does what it does at level 5', async (between) => {
  const script = `
    local seen = {}
    local function call(...) seen[#seen + 1] = redis.call(...) end
    for i = 0, 11 do
      call('lrem', 'l', i % 3, i % 5) call('lrem', 'm', 1, i) call('llen', 'l')
      if i == 6 then ${between} end
    end
    return seen`;
  const replies = async (level: number): Promise<string[]> => {
    const client = await connect(level);
    const items = Array.from({ length: 600 }, (_, i) => String((i * i + (i >> 3)) % 13));
    for (const key of ['l', 'm']) await client.call('RPUSH', key, ...items);
    const lists = ['l', 'm'].map((key) => ['LRANGE', key, '0', '-1']);
    return Promise.all([['EVAL', script, '0'], ...lists].map((words) => client.call(...words)));
  };
  const expected = await replies(5);
  expect(expected[0]).not.toBe(OVER);
  expect(await replies(6)).toEqual(expected);
});

it.each([
  [7, OVER],
  [8, ':250\r\n'],
])('at level %i, a script that reads a sorted set 30 times gets %j', async (level, reply) => {
  const client = await connect(level, 100_000);
  await fill(client, 250, "'zadd', 'z', i, 'job' .. i");
  const script = "local n for i = 1, 30 do n = #redis.call('zrange', 'z', 0, -1) end return n";
  expect(await client.call('EVAL', script, '0')).toBe(reply);
});

it.each([
  [7, OVER],
  [8, ':40000\r\n'],
])('at level %i, a script that fills a table from index 0 gets %j', async (level, reply) => {
  const client = await connect(level);
  const script = 'local t = {} for i = 0, 40000 do t[i] = i end return #t';
  expect(await client.call('EVAL', script, '0')).toBe(reply);
});

it.each([
  ['LSET', 'l', '300', '7'],
  ['LINSERT', 'l', 'BEFORE', '200', '7'],
  ['LREM', 'l', '1', '100'],
  ['EVAL', "redis.call('rpop', 'l') redis.call('rpush', 'l', 7)", '0'],
  ['EVAL', "redis.call('lset', 'l', 0, 7) while true do redis.call('lpos', 'l', 'x') end", '0'],
])('a repeated search of a long list agrees with LRANGE after %s %s', async (...change) => {
  const client = await connect(8);
  await fill(client, 600, "'rpush', 'l', i");
  const search = (): Promise<string> => client.call('LPOS', 'l', '7', 'COUNT', '0');
  await search();
  await client.call(...change);
  const items = (await client.call('LRANGE', 'l', '0', '-1')).match(/^\d+/gm)!;
  const indexes = items.flatMap((item, index) => (item === '7' ? [`:${index}\r\n`] : []));
  expect(await search()).toBe(`*${indexes.length}\r\n${indexes.join('')}`);
});

it('a repeated search of a long list spends as many steps as the first', async () => {
  const client = await connect(8, 100_000);
  await fill(client, 5000, "'rpush', 'l', i");
  for (let round = 0; round < 3; round++) {
    expect(await client.call('LINSERT', 'l', 'BEFORE', 'missing', 'x')).toBe(OVER);
  }
});
