// @module-tag first

import { readdirSync, readFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { RawClient } from '../../packages/adapter-redis/test/raw-client.ts';
import { Random } from '../chaos/random.ts';
import { isLong } from '../support/rounds.ts';
import { expectPayloadsToGo } from './redis/payloads.ts';
import { randomCommands, randomStreamCommands } from './redis/random-commands.ts';
import { isAlike, pipeline, replyOf, transcript } from './redis/transcript.ts';
import { REDIS_SERVER, type RedisTarget, startOurs, startReference } from './redis-targets.ts';

/**
 * The same commands against real Redis 7.0 and against us, on empty stores: raw replies must be
 * equal. In CI the reference is required.
 */

const folder = new URL('./redis/commands/', import.meta.url);
const scripts = readdirSync(folder);

const required = process.env.CI !== undefined;

const LOOKED_UP = 'since 7.2 a command without arguments is looked up';

/** Replies that differ for a reason; outside the part that is named they are equal. */
const DIFFERENT: readonly (readonly [
  command: RegExp,
  theirs: RegExp,
  ours: RegExp,
  why: string,
])[] = [
  [
    /^HELLO( 2| 3)?$/,
    /\$\d\r\n7\.0\.\d+|id\r\n:\d+/g,
    /\$5\r\n7\.2\.4|id\r\n:\d+/g,
    'version and connection id',
  ],
  [/^WAIT 0 0$/, /^:0/g, /^:[1-9]/g, 'a majority has it already'],
  [/^COMMAND GETKEYS PING$/, /wrong number.*/g, /The command has no key arguments/g, LOOKED_UP],
  [/^COMMAND GETKEYS NOSUCH$/, /wrong number.*/g, /Invalid command specified/g, LOOKED_UP],
  [
    /^COMMAND GETKEYS GET$/,
    /wrong number.*/g,
    /Invalid number of arguments specified for command/g,
    LOOKED_UP,
  ],
];

it.each([
  ['TTL', 100, 98, true],
  ['TTL', 100, -1, false],
  ['TTL', -1, -2, false],
  ['TTL', 100, 50, false],
  ['PTTL', 100_000, 98_000, true],
  ['PTTL', 100_000, 100, false],
])('%s of %i and of %i count as alike: %s', (command, theirs, ours, alike) => {
  const entry = (time: number) => `? ${command} k\n:${time}\r\n`;
  expect(isAlike(entry(theirs), entry(ours))).toBe(alike);
});

describe.runIf(REDIS_SERVER !== undefined || required)('raw replies are those of Redis', () => {
  let reference: RedisTarget;
  let ours: RedisTarget[] = [];
  const tally = { commands: 0, differences: [] as string[] };

  beforeAll(async () => {
    expect(REDIS_SERVER).toBeDefined();
    [reference, ours] = await Promise.all([startReference(), startOurs()]);
  });

  afterAll(async () => {
    const { commands, differences } = tally;
    const lines = [...new Set(differences)].map(
      (line) => `${differences.filter((other) => other === line).length} × ${line}`,
    );
    console.log([`${commands} commands, ${differences.length} differences`, ...lines].join('\n'));
    await Promise.all([reference, ...ours].map((target) => target?.close()));
  });

  it.each(scripts)('for the commands of %s', async (name) => {
    const lines = readFileSync(new URL(name, folder), 'utf8').split('\n').slice(0, -1);
    // RESP3 at one member. RESP2 at every member in the long run, and else at each in turn.
    const members = isLong ? ours : [ours[scripts.indexOf(name) % ours.length]!];
    for (const [target, protocol] of [
      ...members.map((one) => [one, 2] as const),
      [ours[0]!, 3],
    ] as const) {
      const [expected, actual] = await Promise.all([
        transcript(reference, lines, protocol),
        transcript(target, lines, protocol),
      ]);
      expect(actual).toEqual(tolerate(expected, actual));
      tally.commands += actual.length;
      tally.differences.push(...actual.flatMap((entry, i) => explain(expected[i]!, entry) ?? []));
    }
  });

  it.each([1, 2, 3, 4, 5])('for random commands of seed %i', async (seed) => {
    const commands = [['FLUSHALL'], ...randomCommands(seed, 2000)];
    const [expected, actual] = await Promise.all([
      pipeline(reference, commands),
      pipeline(ours[0]!, commands),
    ]);
    for (const [i, command] of commands.entries()) {
      const shown = commands.slice(Math.max(0, i - 20), i + 1).map((words) => words.join(' '));
      const [theirs, mine] = [expected[i], actual[i]].map((reply) => {
        const isTime = command[0] === 'EXPIRETIME' || /^[*%]14|^%7/.test(reply ?? '');
        // Seconds since 1970, asked at two servers one after the other, may differ by one.
        return isTime ? reply?.slice(0, 5) : reply?.replace(/^:1[78]\d{8}(\d{3})?\r$/gm, ':now');
      });
      expect({ shown, reply: mine }).toEqual({ shown, reply: theirs });
    }
  });

  it.each([1, 2])('for random commands on a long stream of seed %i', async (seed) => {
    const commands = [['FLUSHALL'], ...randomStreamCommands(seed, 4000)];
    const [expected, actual] = await Promise.all([
      pipeline(reference, commands),
      pipeline(ours[0]!, commands),
    ]);
    for (const [i, command] of commands.entries()) {
      expect({ i, command, reply: actual[i] }).toEqual({ i, command, reply: expected[i] });
    }
  });

  // On other processors Redis has other digits.
  it.runIf(process.arch === 'x64')('for sums of floating-point numbers', async () => {
    const commands = FLOATS.flatMap((a) =>
      FLOATS.flatMap((b) => [
        ['SET', 'float', a],
        ['INCRBYFLOAT', 'float', b],
        ['HSET', 'floats', 'f', a],
        ['HINCRBYFLOAT', 'floats', 'f', b],
      ]),
    );
    for (let i = 0; i < 300; i++) {
      commands.push(['INCRBYFLOAT', 'sum', `${Math.sin(i)}e${Math.floor(i / 6) - 20}`]);
    }
    const [expected, actual] = await Promise.all([
      pipeline(reference, commands),
      pipeline(ours[0]!, commands),
    ]);
    for (const [i, command] of commands.entries()) {
      expect({ i, command, reply: actual[i] }).toEqual({ i, command, reply: expected[i] });
    }
  });

  it('for the count of hits and misses', async () => {
    const reads = ['GET a', 'GET b', 'MGET a b c', 'HGET a f', 'TTL b', 'WATCH a', 'DBSIZE'];
    const counts = async (target: RedisTarget) => {
      const send = (...lines: string[]) =>
        pipeline(
          target,
          lines.map((line) => line.split(' ')),
        );
      await send('FLUSHALL', 'GET a');
      await send('CONFIG RESETSTAT');
      // Behind a write they ride the log, alone they take a barrier.
      await send('SET a 1', ...reads, 'SET b 1');
      await send(...reads);
      return (await send('INFO stats'))[0]!.match(/keyspace_\w+:\d+/g);
    };
    expect(await counts(ours[0]!)).toEqual(await counts(reference));
  });

  it('for random operations on bitfields', async () => {
    const random = new Random(1, 'bitfields');
    const pick = (...words: string[]) => words[random.below(words.length)]!;
    // Near -2^63, Redis's own check for an overflow overflows.
    const operand = () =>
      `${pick('', '-')}${2n ** BigInt(random.below(63)) + BigInt(pick('0', '1'))}`;
    const operation = () => {
      const type = pick(`i${1 + random.below(64)}`, `u${1 + random.below(63)}`);
      const field = [type, pick(`${random.below(100)}`, `#${random.below(3)}`)];
      if (random.below(4) === 0) return ['GET', ...field];
      return ['OVERFLOW', pick('WRAP', 'SAT', 'FAIL'), pick('SET', 'INCRBY'), ...field, operand()];
    };
    const commands = Array.from({ length: 500 }, (_, i) => [
      i % 10 === 0 ? ['DEL', 'bits'] : ['GET', 'bits'],
      ['BITFIELD', 'bits', ...operation(), ...operation(), ...operation()],
    ]).flat();
    const [expected, actual] = await Promise.all([
      pipeline(reference, commands),
      pipeline(ours[0]!, commands),
    ]);
    expect(actual).toEqual(expected);
  });

  it('for what MONITOR shows of scripts', async () => {
    const lines = [
      'm> MONITOR',
      `EVAL "redis.call('set', 'k', 1) redis.pcall('nosuch') redis.call('del', 'k')" 0`,
      `EVAL_RO "return redis.call('get', 'k')" 0`,
      'PING',
      ...Array<string>(6).fill('m<'),
    ];
    const shown = async (target: RedisTarget) =>
      (await transcript(target, lines, 2)).map((entry) => entry.replace(/\d+\.[\d.:]+/g, ''));
    expect(await shown(ours[0]!)).toEqual(await shown(reference));
  });

  it('for the buffers of a connection', async () => {
    const sizes = async (target: RedisTarget) => {
      const [alone] = await pipeline(target, [['CLIENT', 'INFO']]);
      const commands = Array.from({ length: 11 }, (_, i) =>
        i % 2 ? ['CLIENT', 'INFO'] : ['PING'],
      );
      const replies = await pipeline(target, commands);
      expect(replies[1]).toMatch(/ qbuf=[1-9]/);
      // A member that is short of processor time sends what it has between two commands.
      const unsent = [1, 3, 5, 7, 9].map((i) => {
        const bytes = Number(replies[i]!.match(/ obl=(\d+)/)![1]);
        expect(replies.map((_, from) => replies.slice(from, i).join('').length)).toContain(bytes);
        return bytes;
      });
      expect(Math.max(...unsent)).toBeGreaterThan(0);
      expect(alone).toMatch(/ rbs=[1-9].* tot-mem=[1-9]/);
      return alone!.match(/ (multi-mem|obl|oll|omem)=\d+/g);
    };
    expect(await sizes(ours[0]!)).toEqual(await sizes(reference));
  });

  it('for the count of rejected calls', async () => {
    const lines = ['TTL', 'CONFIG RESETSTAT', 'GET', 'get a b', 'GET no', 'CLIENT ID x', 'NO'];
    const counts = async (target: RedisTarget) => {
      const info = (await transcript(target, [...lines, 'INFO commandstats'], 2)).at(-1)!;
      return info
        .replace(/usec\w*=[\d.]+,/g, '')
        .match(/.*rejected_calls=[1-9].*/g)!
        .sort();
    };
    expect(await counts(ours[0]!)).toEqual(await counts(reference));
  });

  it('for the key specifications of every command that both have', async () => {
    const [list] = await pipeline(ours[0]!, [['COMMAND', 'LIST']]);
    const names = list!.match(/^[a-z].*/gm)!.filter((name) => !list!.includes(`\n${name}|`));
    const commands = names.map((name) => ['COMMAND', 'INFO', name]);
    const [expected, actual] = await Promise.all([
      pipeline(reference, commands),
      pipeline(ours[0]!, commands),
    ]);
    const specs = (reply: string) =>
      /\*6\r\n\$5\r\nflags.*/s.exec(reply.replace(/\*8\r\n\$5\r\nnotes\r\n.*\r\n.*/g, '*6'))?.[0];
    for (const [i, name] of names.entries()) {
      // Unknown there, or a shard channel, which has no slot here.
      if (/^\*1\r\n\$-1|not_key/.test(expected[i]!)) continue;
      expect({ name, specs: specs(actual[i]!) }).toEqual({ name, specs: specs(expected[i]!) });
    }
  });

  it('for what the other has dumped', async () => {
    await pipeline(reference, [['CONFIG', 'SET', 'sanitize-dump-payload', 'yes']]);
    await expectPayloadsToGo(reference, ours[0]!);
    await expectPayloadsToGo(ours[0]!, reference);
  });

  it('for HELLO inside MULTI', async () => {
    const input = 'MULTI, GET no, HELLO 3, GET no, HELLO 2, GET no, HELLO 3, EXEC, GET no, QUIT, ';
    const replies = async (target: RedisTarget) => {
      const text = await converse(target, input.replaceAll(', ', '\r\n'));
      return text.replace(/version\r\n.*\r\n.*|id\r\n.*/g, '');
    };
    expect(await replies(ours[0]!)).toBe(await replies(reference));
  });

  it('for requests that break the protocol', async () => {
    for (const input of BROKEN) {
      const [expected, actual] = await Promise.all([
        converse(reference, input),
        converse(ours[0]!, input),
      ]);
      expect({ input, reply: actual }).toEqual({ input, reply: expected });
    }
  });
});

/** Everyday ones, ties of rounding, and the ends of the range. */
const FLOATS = [
  ...['0.1', '+.2', '-1000.1', '1.', '-1E-18', '0.000003814697265625', '18446744073709551617'],
  ...['-18446744073709551619', '18446744073709551617.000000000000000000000001', '1.1e4932'],
  ...['1.2e4932', '2e-4951', '1e-4951', '0e99999999999', '1e99999999999', '-inf'],
  ...['-0X1.8p3', '0x10000000000000001.00000001', '0x1p16384', '0x1p-16445', '0x1p-16446'],
  ...['0.'.padEnd(5119, '3'), '0.'.padEnd(5120, '3')],
];

const BROKEN = [
  '*abc\r\n',
  '*2147483648\r\n',
  '*1\r\n$-1\r\n',
  '*1\r\n$abc\r\n',
  '*1\r\n:1\r\n',
  '*0\r\n*-1\r\nPING\r\n*1\r\n$x\r\n',
  'SET "a b\r\n',
  "SET 'a'b\r\n",
  'PING\r\n\r\n  \r\nECHO "\\x41\\n\\t" \r\n*1\r\n%\r\n',
  `*1\r\n${'1'.repeat(70_000)}`,
  'POST / HTTP/1.1\r\nHost: x\r\n\r\n',
  'Host: x\r\n',
  'GET a\nGET b\n*z\r\n',
  "ECHO 'it\\'s'\r\n*z\r\n",
  '*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\nb\r\n*1\r\n$4\r\nPING\r\n*1\r\nX\r\n',
];

/** All bytes that come back until the other side closes. */
async function converse(target: RedisTarget, input: string): Promise<string> {
  const client = await RawClient.open(target.port, target.host);
  client.write(input);
  await client.whenClosed();
  return client.unread;
}

/** A difference that is allowed, on one line with its reason; undefined for any other, or none. */
function explain(expected: string, actual: string): string | undefined {
  const [command = ''] = expected.split('\n');
  const known = DIFFERENT.find(([pattern]) => pattern.test(command));
  if (known === undefined || expected === actual) return undefined;
  const [, theirPart, ourPart, why] = known;
  const [theirs, ours] = [replyOf(expected), replyOf(actual)];
  if (theirs.replace(theirPart, '…') !== ours.replace(ourPart, '…')) return undefined;
  const shown = (reply: string, part: RegExp) => JSON.stringify(reply.match(part)?.[0]);
  return `${command}: theirs ${shown(theirs, theirPart)}, ours ${shown(ours, ourPart)} (${why})`;
}

/** The expected transcript, with the actual reply where a difference is allowed. */
function tolerate(expected: readonly string[], actual: readonly string[]): string[] {
  return expected.map((entry, i) => {
    const other = actual[i] ?? '';
    return isAlike(entry, other) || explain(entry, other) !== undefined ? other : entry;
  });
}
