import { encodeSetOption, TRANSACTION_STEPS_OPTION } from '@lockstep/state-machine';
import { expect, it, onTestFinished } from 'vitest';
import { OVER_BUDGET } from '../src/wire/errors.ts';
import { openServer } from './open-server.ts';
import { RawClient } from './raw-client.ts';

async function connect(level = 2, steps = 1_000_000): Promise<RawClient> {
  const server = await openServer({}, undefined, level);
  server.replica.submit(encodeSetOption(TRANSACTION_STEPS_OPTION.name, steps));
  server.replica.step();
  const client = await RawClient.open(server.port);
  onTestFinished(() => {
    client.close();
    return server.close();
  });
  return client;
}

const LONG = 'a'.repeat(100_000);
const NOT_ALLOWED = 'not allowed from script';
const many = (count: number, ...words: string[]) => Array<string[]>(count).fill(words).flat();
const numbers = (count: number) => Array.from({ length: count }, (_, i) => `${i}`);
const script = (text: string) => ['EVAL', text, '0'];
const load = (text: string, name = 'l') => ['FUNCTION', 'LOAD', `#!lua name=${name}\n${text}`];
const register = (body = 'return 7') => `redis.register_function('f', function() ${body} end)`;
const guarded = (depth: number, words: string) =>
  script(`return redis.call(${"'guard', 'high', 'r', 1, ".repeat(depth)}${words})`);

it.each([
  [1, 1, "'eval', 'return 1', 0", NOT_ALLOWED],
  [2, 1, "'eval', 'return 1', 0", NOT_ALLOWED],
  [1, 1, "'script', 'flush'", '+OK'],
  [2, 1, "'script', 'flush'", NOT_ALLOWED],
  [1, 9, "'incr', 'k'", ':1\r\n'],
  [2, 8, "'incr', 'k'", ':1\r\n'],
  [2, 9, "'incr', 'k'", NOT_ALLOWED],
])('at level %i a script puts %i GUARD around %s', async (level, depth, words, reply) => {
  const client = await connect(level);
  expect(await client.call(...guarded(depth, words))).toContain(reply);
});

it.each([
  [`local _ = ... ${register()}`, ':7\r\n'],
  [`if not pcall(function() assert(redis.call) end) then ${register()} end`, 'Function not found'],
  [register('return redis.__call()'), "attempt to call field '__call'"],
])('answers a call into the library %s', async (text, reply) => {
  const client = await connect();
  expect(await client.call(...load(text))).toBe('$1\r\nl\r\n');
  expect(await client.call('FCALL', 'f', '0')).toContain(reply);
});

it.each([
  ['loadstring', "loadstring(('a=1 '):rep(1e4))"],
  ['field', `local t = {} for i = 1, 50 do local _ = t.${LONG} end`],
  ['method', `local t = { ${LONG} = type } for i = 1, 50 do t:${LONG}() end`],
  ['row of nils', 'local t = { unpack({}, 1, 5e3) } for i = 1, 1e3 do table.foreach(t, type) end'],
])('counts a long %s from level 2 on', async (_, text) => {
  expect(await (await connect(1)).call(...script(text))).toBe('$-1\r\n');
  expect(await (await connect(2)).call(...script(text))).toContain(OVER_BUDGET);
});

it.each([
  "error({ err = ('\\n'):rep(2e6) })",
  "return { ok = ('\\n'):rep(2e6) }",
  // Either half alone is within the budget.
  "for i = 1, 40 do redis.call('get', 'k') end for i = 1, 3e6 do end",
])('undoes %s', async (text) => {
  const client = await connect();
  await client.call('SETRANGE', 'k', '1000000', 'x');
  expect(await client.call(...script(text))).toContain(OVER_BUDGET);
});

it.each([0, 1])('gives commands and scripts of an EXEC one budget, in order %i', async (order) => {
  const client = await connect(2, 100_000);
  const halves = [['MGET', ...many(4, 'k')], script('for i = 1, 250000 do end')];
  await client.call('SETRANGE', 'k', '1000000', 'x');
  for (const words of halves) expect(await client.call(...words)).not.toMatch(/^-/);
  await client.call('MULTI');
  for (const words of order === 0 ? halves : halves.reverse()) await client.call(...words);
  expect(await client.call('EXEC')).toContain(OVER_BUDGET);
});

it('gives a script more steps when transactions have more', async () => {
  const words = script('for i = 1, 5e6 do end');
  expect(await (await connect(2)).call(...words)).toContain(OVER_BUDGET);
  expect(await (await connect(2, 2_000_000)).call(...words)).toBe('$-1\r\n');
});

const NAME = 'a'.repeat(20_000);
const SLOW = `*${'a'.repeat(100)}b`;
const LIST = ['RPUSH', 'k', ...many(60, '1')];
const SET = ['SADD', 'k', NAME];
const loop = (words: string, count = 80) =>
  script(`for i = 1, ${count} do redis.call(${words}) end`);
const FLAGS = `local t = {} for i = 1, 1e3 do t[i] = 'no-writes' end for i = 1, 60 do
  redis.register_function{ function_name = 'f' .. i, callback = type, flags = t } end`;

it.each([
  ['patterns of SORT', LIST, ['SORT', 'k', ...many(600, 'GET', '#')]],
  ['a long pattern of SORT', LIST, ['SORT', 'k', 'BY', `${NAME}*`]],
  ['looking for a long member', SET, ['SINTER', ...many(400, 'k')]],
  ['storing a long member', SET, loop("'sunionstore', 'to', 'k'")],
  ['moving a long key', ['SET', NAME, '1'], loop("'swapdb', 0, 1")],
  [
    'a pattern of libraries',
    load(register(), 'a'.repeat(10_000)),
    ['FUNCTION', 'LIST', 'LIBRARYNAME', SLOW],
  ],
  ['the name of a function', ['PING'], load("redis.register_function(('f'):rep(5e5), type)")],
  ['the flags of functions', ['PING'], load(FLAGS)],
  ['the sets of a union', ['SADD', 'k', ...numbers(100)], ['ZUNION', '100', ...many(100, 'k')]],
  ['items that are searched', ['RPUSH', 'k', ...numbers(200)], loop("'lpos', 'k', 'x'")],
  ['copies of a small list', ['RPUSH', 'k', ...numbers(120)], loop("'lset', 'k', 0, 1", 200)],
  ['entries of a stream', ['XADD', 'k', '1', ...numbers(600)], loop("'xrange', 'k', '-', '+'")],
  ['records that a page names', ['MSET', ...numbers(200)], loop("'lock', 'list', 0, 'count', 99")],
  ['commands that fail', ['PING'], script("for i = 1, 700 do redis.pcall('incrby', 'k', 'x') end")],
  ['a long key that is written', ['PING'], ['SET', LONG.repeat(3), '1']],
  ['rules of a user', ['PING'], ['ACL', 'SETUSER', 'u', ...numbers(500).map((n) => `~${n}`)]],
  [
    'the holders of a shared lock',
    ['PING'],
    loop("'lock', 'acquire', 'k', i, 'ex', 9, 'shared'", 200),
  ],
])('counts %s', async (_, before, words) => {
  const client = await connect(2, 100_000);
  expect(await client.call(...before)).not.toMatch(/^-/);
  expect(await client.call(...words)).toBe(`-${OVER_BUDGET}\r\n`);
});

it.each(['CONFIG GET', 'COMMAND LIST FILTERBY PATTERN', 'PUBSUB CHANNELS'])(
  '%s refuses a pattern that may take long',
  async (command) => {
    const client = await connect();
    await client.call('HELLO', '3');
    await client.call('SUBSCRIBE', 'c'.repeat(100));
    const pattern = `*[${LONG}]`;
    expect(await client.call(...command.split(' '), pattern)).toContain('too long');
  },
);
