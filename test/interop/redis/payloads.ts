import { expect } from 'vitest';
import type { RedisTarget } from '../redis-targets.ts';
import { pipeline } from './transcript.ts';

type Words = readonly string[];

const INTEGERS = ['0', '127', '-1', '-4096', '4096', '-40000', '8388608', '-9223372036854775808'];
const SHORT = [...INTEGERS, '', '007', '\0\xff\r\n'];
const LONG = [...SHORT, ...[64, 126, 4096, 16_377, 16_379].map((size) => 'x'.repeat(size))];
const MANY = Array.from({ length: 600 }, (_, i) => `item ${i}`);
const SCORES = ['-inf', '-1.5', '0', '3', '4294967296', 'inf'];

/** What does not depend on how entries are spread over nodes. */
const MARKS = "local t = redis.call('XINFO', 'STREAM', 'k') return {t[2], t[8], t[10], t[12]}";
const ENTRIES = [
  ['XRANGE', 'k', '-', '+'],
  ['XREVRANGE', 'k', '+', '-'],
  ['EVAL', MARKS, '0'],
];

/** Commands that make the key, and those that show it: each encoding that Redis has. */
const VALUES: readonly (readonly [make: readonly Words[], show: readonly Words[]])[] = [
  ...['-40000', MANY.join()].map((text) => [[['SET', 'k', text]], [['GET', 'k']]] as const),
  ...[5, 7, 8].map((end) => [[['SADD', 'k', ...INTEGERS.slice(0, end)]], [['SORT', 'k']]] as const),
  [[['RPUSH', 'k', 'x'.repeat(16_378), 'y']], [['LRANGE', 'k', '0', '-1']]],
  [[['XADD', 'k', 'MAXLEN', '0', '5-5', 'f', 'v']], ENTRIES],
  ...[SHORT, LONG, MANY].flatMap((texts): typeof VALUES => [
    [[['RPUSH', 'k', ...texts]], [['LRANGE', 'k', '0', '-1']]],
    [
      [['SADD', 'k', ...texts]],
      [
        ['SCARD', 'k'],
        ['SMISMEMBER', 'k', ...texts],
      ],
    ],
    [
      [['HSET', 'k', ...texts.flatMap((text, i) => [text, texts.at(i - 1)!])]],
      [
        ['HLEN', 'k'],
        ['HMGET', 'k', ...texts],
      ],
    ],
    [
      [['ZADD', 'k', ...texts.flatMap((text, i) => [SCORES[i % SCORES.length]!, text])]],
      [['ZRANGE', 'k', '0', '-1', 'WITHSCORES']],
    ],
    [
      [
        ...texts
          .slice(0, 150)
          .map((text, i) => ['XADD', 'k', `${i}-${999 - i}`, `f${i % 2}`, text]),
        ['XADD', 'k', '18446744073709551615-7', ...MANY],
        ['XDEL', 'k', '2-997'],
      ],
      ENTRIES,
    ],
  ]),
];

/** What one server dumps the other restores, and then shows alike. */
export async function expectPayloadsToGo(from: RedisTarget, to: RedisTarget): Promise<void> {
  for (const [make, show] of VALUES) {
    const made = await pipeline(from, [['DEL', 'k'], ...make, ...show, ['DUMP', 'k']]);
    expect(made.filter((reply) => reply.startsWith('-'))).toEqual([]);
    const payload = made
      .pop()!
      .replace(/^.*\r\n/, '')
      .slice(0, -2);
    const restored = await pipeline(to, [['RESTORE', 'k', '0', payload, 'REPLACE'], ...show]);
    expect(restored, `type ${payload.charCodeAt(0)}`).toEqual([
      '+OK\r\n',
      ...made.slice(-show.length),
    ]);
  }
}
