// @module-tag change

import { FEATURE_LEVEL } from '@lockstep/state-machine';
import { describe, expect, it, onTestFinished } from 'vitest';
import { Redis, type Reply } from '../../../test/support/redis.ts';
import { openServer } from './open-server.ts';

const namesOf = (count: number, bytes: number): string[] =>
  Array.from({ length: count }, (_, i) => `${'x'.repeat(bytes)}:${i}`);

/** A small budget makes the tests quick. Matching one of NAMES takes about a tenth of it. */
const SMALL_BUDGET = { 'transaction-steps': 50_000 };
const NAMES = namesOf(20, 1500);
const PATTERN = '*x:*';
const OPTIONS = ['MATCH', PATTERN, 'COUNT', '100'];
const SCRIPT = 'return redis.call(unpack(ARGV))';

type Run = (redis: Redis, words: string[]) => Promise<Reply>;

const alone: Run = (redis, words) => redis.call(...words);

/** These run at apply. */
const IN_THE_LOG: Record<string, Run> = {
  'after a write': (redis, words) => redis.pipeline([['DEL', 'absent'], words])[1]!,
  'in MULTI': async (redis, words) => {
    const reply = await redis.pipeline([['MULTI'], words, words, ['EXEC']])[3]!;
    return Array.isArray(reply) ? reply[1]! : reply;
  },
  'in a script': (redis, words) => redis.call('EVAL', SCRIPT, '0', ...words),
};

async function connect(
  level = FEATURE_LEVEL,
  options: Record<string, number> = SMALL_BUDGET,
): Promise<Redis> {
  const server = await openServer({}, undefined, level, level, { options });
  onTestFinished(() => server.close());
  return Redis.open(server.port);
}

/** The items of all pages. */
async function scan(redis: Redis, run: Run, head: string[], options = OPTIONS): Promise<Reply[]> {
  const items: Reply[] = [];
  let cursor = '0';
  do {
    const page = await run(redis, [...head, cursor, ...options]);
    if (page instanceof Error) throw page;
    const [next, found] = page as [string, Reply[]];
    items.push(...found);
    cursor = next;
  } while (cursor !== '0');
  return items;
}

const numbersOf = (items: Reply[]): number[] =>
  items
    .flatMap((item) => /x:(\d+)$/.exec(String(item).slice(-9))?.[1] ?? [])
    .map(Number)
    .sort((a, b) => a - b);

it('ZSCAN gets through 100 members of 15 kB with the default budget', async () => {
  const redis = await connect(FEATURE_LEVEL, {});
  await Promise.all(redis.pipeline(namesOf(100, 15_000).map((name) => ['ZADD', 'k', '1', name])));
  expect(numbersOf(await scan(redis, alone, ['ZSCAN', 'k'])).length).toBe(100);
});

describe.each<[string, (name: string) => string[]]>([
  ['ZSCAN k', (name) => ['ZADD', 'k', '1', name]],
  ['SSCAN k', (name) => ['SADD', 'k', name]],
  ['HSCAN k', (name) => ['HSET', 'k', name, 'v']],
  ['SCAN', (name) => ['SET', name, 'v']],
  ['LOCK LIST', (name) => ['SET', name, 'owner', 'NX', 'PX', '600000']],
  ['LOCK FENCES', (name) => ['GUARD', 'HIGH', name, '1', 'SET', 'k', 'v']],
])('%s over long names', (command, add) => {
  const head = command.split(' ');

  it('returns each name once, in shorter pages', async () => {
    const redis = await connect();
    await Promise.all(redis.pipeline(NAMES.map(add)));
    for (const [where, run] of Object.entries({ alone, ...IN_THE_LOG })) {
      expect(numbersOf(await scan(redis, run, head)), where).toEqual([...NAMES.keys()]);
    }
  });

  it('still fails in the log at feature level 4', async () => {
    const redis = await connect(4);
    await Promise.all(redis.pipeline(NAMES.map(add)));
    for (const run of Object.values(IN_THE_LOG)) {
      await expect(scan(redis, run, head)).rejects.toThrow('exceeds its budget');
    }
    const [cursor] = (await redis.call(...head, '0', ...OPTIONS)) as [string];
    expect(cursor).not.toBe('0');
  });
});

it.each([
  ['few large values', 40, 100_000],
  ['many small values', 2000, 1],
])('HSCAN over %s fits the budget', async (_, count, bytes) => {
  const redis = await connect();
  const value = 'v'.repeat(bytes);
  await Promise.all(
    redis.pipeline(Array.from({ length: count }, (_, i) => ['HSET', 'k', `x:${i}`, value])),
  );
  for (const run of [alone, IN_THE_LOG['in a script']!]) {
    const items = await scan(redis, run, ['HSCAN', 'k'], ['COUNT', '10000']);
    expect(numbersOf(items).length).toBe(count);
  }
});
