// @module-tag change

// The limits of plain requests. test/system/large-requests.test.ts has real members.
import { submitted } from '@lockstep/replica';
import { encodeSetMemoryLimit } from '@lockstep/state-machine';
import { addTenant } from '@lockstep/tenants/testing';
import { expect, it } from 'vitest';
import { encodeBatch, inMulti, sendBatch } from '../../../test/support/redis-batch.ts';
import { OVER_BUDGET } from '../src/wire/errors.ts';
import { connected } from './connected.ts';

const MIB = 1024 * 1024;
const OVER = `-${OVER_BUDGET}\r\n`;
const numbers = (count: number): string[] => Array.from({ length: count }, (_, i) => `${i}`);
const pairs = (count: number): string[] => numbers(count).flatMap((n) => [n, n]);
const repeated = (count: number, ...words: string[]): string[][] => Array(count).fill(words);

/** With a hundredth of the default budget, 1,000 items stand for 100,000. */
async function open(level = 9, steps = 10_000) {
  const options = { 'transaction-steps': steps };
  const { server, client } = await connected({}, undefined, level, 9, { options });
  const send = (commands: string[][]) => sendBatch(server.port, encodeBatch(commands));
  const exec = async (commands: string[][]): Promise<string> =>
    (await sendBatch(server.port, encodeBatch(inMulti(commands)))).split('+QUEUED\r\n').at(-1)!;
  return { ...server, client, send, exec };
}

const ITEMS = numbers(1000);
const each = (line: string): string[][] => ITEMS.map((n) => line.replaceAll('#', n).split(' '));

it.each<[string, string[][], string[], string]>([
  ['SADD', [], ['k', ...ITEMS], ':1000'],
  ['ZADD', [], ['k', ...pairs(1000)], ':1000'],
  ['MSET', [], pairs(1000), '+OK'],
  ['DEL', each('SET # v'), ITEMS, ':1000'],
  ['SMEMBERS', each('SADD k #'), ['k'], '*1000'],
  ['SUNION', each('SADD # # all'), ITEMS, '*1001'],
  ['HGETALL', each('HSET k # v'), ['k'], '*2000'],
  ['LPOP', each('RPUSH k #'), ['k', '1000'], '*1000'],
  ['SORT', each('RPUSH k #'), ['k'], '*1000'],
  ['XRANGE', each('XADD k * n #'), ['k', '-', '+'], '*1000'],
])('a large %s is served from level 9 on', async (name, before, words, reply) => {
  for (const level of [8, 9]) {
    // A collection must be able to become large within one budget.
    const { send } = await open(level, 20_000);
    await send(before);
    expect((await send([[name, ...words]])).split('\r\n')[0]).toBe(level < 9 ? OVER.trim() : reply);
  }
});

it.each(['HSET job:# status queued', 'ZADD due # #', 'XADD log * n #', 'EVAL return 0'])(
  'a long MULTI of %s is served from level 9 on',
  async (line) => {
    expect(await (await open(8)).exec(each(line))).toBe(OVER);
    expect(await (await open(9)).exec(each(line))).toMatch(/^\*1000\r\n(?!-)/);
  },
);

it('gives a script one budget wherever it is, and undoes its whole MULTI', async () => {
  const { exec, client } = await open();
  const loop = (count: number): string[] => ['EVAL', `for i = 1, ${count} do end`, '0'];
  const add = ['SADD', 'k', ...ITEMS];
  expect(await client.call(...loop(50_000))).toBe(OVER);
  expect(await client.call('GUARD', 'HIGH', 'r', '1', ...loop(50_000))).toBe(OVER);
  expect(await exec([add, loop(50_000)])).toBe(OVER);
  expect(await client.call('EXISTS', 'k')).toBe(':0\r\n');
  expect(await exec([loop(10_000), add, loop(10_000)])).toBe('*3\r\n$-1\r\n:1000\r\n$-1\r\n');
  expect(await exec(repeated(500, ...loop(10_000)))).toBe(OVER);
});

it('gives a script more steps for a batch in its arguments', async () => {
  const words = ['EVAL', "for _, n in ipairs(ARGV) do redis.call('sadd', 'k', n) end", '0'];
  const batch = [[...words, ...numbers(3000)]];
  expect(await (await open(8, 400_000)).send(batch)).toBe(OVER);
  expect(await (await open(9, 400_000)).send(batch)).toBe('$-1\r\n');
});

it('gives no request more than 64 budgets, and a tenant 8', async () => {
  const { send, replica } = await open();
  const login = ['AUTH', (await addTenant(replica, 'pay')).secret];
  const push = (key: string, count: number): string[] => ['RPUSH', key, ...numbers(count)];
  expect(await send([push('k', 6400), push('k', 6000)])).toBe(`${OVER}:6000\r\n`);
  expect(await send([login, push('pay:k', 800), push('pay:k', 700)])).toBe(
    `+OK\r\n${OVER}:700\r\n`,
  );
});

it('gives the bytes of all commands one budget, and shortens a scan to fit it', async () => {
  const { send, exec } = await open();
  await send(numbers(20).map((field) => ['HSET', 'h', field, 'x'.repeat(50_000)]));
  expect(await exec(repeated(20, 'HGET', 'h', '0'))).toBe(OVER);
  expect((await exec(repeated(2, 'HSCAN', 'h', '0', 'COUNT', '20'))).slice(0, 4)).toBe('*2\r\n');
});

it.each([
  ['a tenant', true, 0, 52_500],
  ['a cluster with little memory', false, 32 * MIB, 26_250],
])('refuses less from %s, before the log', async (_, isTenant, memoryBytes, words) => {
  const { send, replica } = await open();
  await submitted(replica, encodeSetMemoryLimit(memoryBytes));
  const login = isTenant ? [['AUTH', (await addTenant(replica, 'pay')).secret]] : [];
  const { appliedIndex } = replica.state;
  const replies = await send([...login, ['DEL', ...Array(words).fill('pay:k')]]);
  expect(replies).toContain(`more than ${words} arguments would hold up others: use fewer`);
  expect(replica.state.appliedIndex).toBe(appliedIndex);
});

it.each([
  [8, 4 * MIB, ''],
  [9, 20 * MIB, `: the limit is ${20 * MIB} bytes, send less at a time`],
])('at level %i, refuses a value over %i bytes before it arrives', async (level, bytes, advice) => {
  const { client } = await open(level);
  client.write(`*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$${bytes + 1}\r\n`);
  expect(await client.next()).toBe(`-ERR Protocol error: invalid bulk length${advice}\r\n`);
});

it('lets a connection subscribe to as many channels as a command has arguments', async () => {
  const { send, replica } = await open(9, 1_000_000);
  await submitted(replica, encodeSetMemoryLimit(32 * MIB));
  const subscribe = ['SUBSCRIBE', ...numbers(26_249)];
  const replies = await send([['HELLO', '3'], subscribe, ['SUBSCRIBE', 'a', 'b']]);
  expect(replies.slice(-200)).toContain(':26249\r\n-ERR more than 26250 subscriptions');
});
