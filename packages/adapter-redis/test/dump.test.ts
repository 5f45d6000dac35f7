import { encodeSetOption, QUOTA_OPTION } from '@lockstep/state-machine';
import { beforeEach, expect, it, vi } from 'vitest';
import { encodeListpack } from '../src/values/dump/packed-lists.ts';
import {
  encodeLength,
  encodeString,
  PayloadReader,
  withFooter,
} from '../src/values/dump/payload.ts';
import { readValue } from '../src/values/dump/values.ts';
import { CommandError } from '../src/wire/errors.ts';
import { connected } from './connected.ts';
import type { OpenServer } from './open-server.ts';
import type { RawClient } from './raw-client.ts';

let server: OpenServer;
let client: RawClient;
const call = (line: string) => client.call(...line.split(' '));
const token = async (key: string) => Number((await call(`FENCE ${key}`)).slice(1));

beforeEach(async () => {
  ({ server, client } = await connected());
});

/** The prices are the same at level 9, where a request has 64 budgets. */
async function useOneBudget(): Promise<void> {
  ({ server, client } = await connected({}, undefined, 8));
}

const FILLER = '\0'.repeat(100_001);

it.each([
  ['checksum are wrong', `${FILLER}x`],
  ['Bad data format', withFooter(`\x02\x02${FILLER}`)],
  ['longer than 4 MiB', withFooter(`\0\xc3\x01${encodeLength(2 ** 40)}${FILLER}`)],
  ['more than 100000 items', withFooter(`\x01${encodeLength(2 ** 40)}${FILLER}`)],
  ['consumer groups', withFooter(`\x0f\0\0\0\0\x01${FILLER}`)],
])('keeps a payload out of the log: %s', async (text, payload) => {
  const submit = vi.spyOn(server.replica, 'submit');
  expect(await client.call('RESTORE', 'k', '0', payload)).toContain(text);
  expect(submit.mock.calls[0]![0].length).toBeLessThan(100);
});

it('reads a damaged body or refuses it, and fails in no other way', async () => {
  await call('XADD s 1-1 f v');
  await call('XADD s 2-1 g w');
  const stream = (await call('DUMP s')).replace(/^.*\r\n/, '').slice(0, -12);
  for (const body of [stream, `\x11${encodeString(encodeListpack(['a', 1, 'b', 300]))}`]) {
    for (let i = 0; i < body.length; i++) {
      expect(() => readValue(new PayloadReader(withFooter(body.slice(0, i))))).toThrow('Bad data');
      for (const byte of '\0\x0b\x0d\x7f\x81\xc3\xdf\xf4\xff') {
        try {
          readValue(new PayloadReader(withFooter(body.slice(0, i) + byte + body.slice(i + 1))));
        } catch (failure) {
          if (!(failure instanceof CommandError)) throw failure;
        }
      }
    }
  }
});

it('keeps the former value when there is too much to restore', async () => {
  await useOneBudget();
  await call('SET k v');
  const payload = withFooter(`\x01${encodeLength(20_000)}${FILLER.slice(0, 20_000)}`);
  expect(await client.call('RESTORE', 'k', '0', payload, 'REPLACE')).toContain('budget');
  expect(await call('GET k')).toBe('$1\r\nv\r\n');
});

it('guards RESTORE like any write', async () => {
  await call('SET lock ann');
  const held = await token('lock');
  const restore = ['RESTORE', 'k', '0', withFooter('\0\x01v'), 'REPLACE'];
  expect(await client.call('GUARD', 'lock', `${held}`, ...restore)).toBe('+OK\r\n');
  await call(`CLIENT FENCE lock ${held}`);
  await call('DEL lock');
  expect(await client.call(...restore)).toMatch(/^-FENCED/);
});

it('lets no token go back by SWAPDB', async () => {
  for (const line of ['LOCK ACQUIRE l ann SESSION', 'SELECT 1', 'SET l bob']) await call(line);
  const before = await token('l');
  await call('SWAPDB 0 1');
  expect(await call('GET l')).toBe('$3\r\nann\r\n');
  expect(await token('l')).toBeGreaterThan(before);
});

it.each(['MSET', 'HSET h'])('refuses SWAPDB of too much from %s', async (command) => {
  await call(`${command} ${Array.from({ length: 4001 }, (_, i) => `${i} v`).join(' ')}`);
  expect(await call('SWAPDB 0 1')).toContain('more than 4000 keys and elements');
  expect(await call('EXISTS h 0')).toBe(':1\r\n');
});

const numbers = (count: number, from = 0) => Array.from({ length: count }, (_, i) => `${from + i}`);

const RUNS = '\xe0\xff\0'.repeat(4000);
/** A compressed string of a megabyte. */
const PACKED = `\xc3${encodeLength(12_002)}${encodeLength(1_056_001)}\0a${RUNS}`;

it('leaves what unpacks to far more than was sent to the budget of its transaction', async () => {
  const submit = vi.spyOn(server.replica, 'submit');
  expect(await client.call('RESTORE', 'k', '0', withFooter(`\x0b${PACKED}`))).toContain('Bad data');
  expect(submit.mock.calls[0]![0].length).toBeGreaterThan(PACKED.length);
  expect(await client.call('RESTORE', 'k', '0', withFooter(`\0${PACKED}`))).toBe('+OK\r\n');
});

it('counts what FUNCTION RESTORE unpacks, also in vain', async () => {
  await useOneBudget();
  await call('MULTI');
  const payload = withFooter(`\xf5${PACKED}?`);
  for (let i = 0; i < 10; i++) await client.call('FUNCTION', 'RESTORE', payload);
  expect(await call('EXEC')).toContain('budget');
});

it('refuses to restore a stream of 3000 entries', async () => {
  await useOneBudget();
  const entries = numbers(3000, 1).flatMap((ms) => [2, ms, 0, 'v', 4]);
  const node = encodeString(encodeListpack([3000, 0, 1, 'f', 0, ...entries]));
  const body = `\x0f\x01\x10${'\0'.repeat(16)}${node}${encodeLength(3000).repeat(2)}\0\0`;
  expect(await client.call('RESTORE', 'k', '0', withFooter(body))).toContain('budget');
});

it('refuses to dump 18,000 elements', async () => {
  await useOneBudget();
  for (const from of [0, 6000, 12_000]) await client.call('SADD', 'k', ...numbers(6000, from));
  expect((await call('DUMP k')).slice(0, 100)).toContain('budget');
});

it('counts the elements of small collections for SWAPDB', async () => {
  await useOneBudget();
  await client.call('RPUSH', 'k', ...numbers(128));
  await client.call('EVAL', "for i = 1, 2000 do redis.call('COPY', 'k', i) end", '0');
  expect(await call('SWAPDB 0 1')).toContain('budget');
});

it.each(['SWAPDB 0 1', 'MOVE k 1'])('%s copies no elements beyond the quota', async (line) => {
  await client.call('SADD', 'k', ...numbers(500));
  server.replica.submit(encodeSetOption(QUOTA_OPTION.name, server.replica.state.liveBytes - 1));
  server.replica.step();
  expect(await call(line)).toMatch(/^-OOM/);
  expect(await call('SCARD k')).toBe(':500\r\n');
});
