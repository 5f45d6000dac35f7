// @module-tag change

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { recogniseLockScript } from '../src/scripting/lock-script.ts';
import { sha1 } from '../src/wire/sha1.ts';
import { openServer } from './open-server.ts';
import { RawClient } from './raw-client.ts';

const read = fc.constantFrom(`redis.call('get',KEYS[1])`, 'redis.pcall( "GET", KEYS[1] )');
const write = fc.constantFrom(
  `redis.call('del',KEYS[1])`,
  'redis.pcall("UNLINK", KEYS[1]);',
  'redis.call("pexpire", KEYS[1], ARGV[2])',
  `redis.pcall('EXPIRE', KEYS[1], ARGV[2])`,
);
const lockScript = fc.tuple(read, write).chain(([get, change]) => {
  const local = `local held = ${get}\n`;
  return fc.constantFrom(
    `if ${get}==ARGV[1] then return ${change} else return 0 end`,
    `\n\tif ${get} == ARGV[1] then\r\n\treturn ${change}\n\tend\n\treturn 0\n`,
    `${local}if held == ARGV[1] then return ${change} else return 0 end`,
    `${local}if held == ARGV[1] then return ${change} elseif held == false then return -1 end return 0`,
    `${local}if not held or held ~= ARGV[1] then return 0 end\n${change}\nreturn 1`,
  );
});

/** What is there before: a lock of any kind or none, then what may stand in the way. */
const holder = fc.constantFrom(
  'PING',
  'SET k me PX 5000',
  'SET k me PXAT 9000000000000',
  'SET k you',
  'HSET k me 1',
  'LOCK ACQUIRE k me PX 5000 REENTRANT',
  'LOCK ACQUIRE k me SESSION',
  'LOCK ACQUIRE k me PX 5000 SHARED',
);
const circumstances = fc.subarray(
  [
    'CONFIG SET fence-key-suffix :fence',
    'LOCK FORCE k DELAY 1000',
    'CLIENT TRACKING ON',
    'CLIENT FENCE k 2',
    'ACL SETUSER default -get',
    'ACL SETUSER default resetkeys %R~k',
    'ACL SETUSER default -del -pexpire',
  ],
  { maxLength: 2 },
);
const words = fc.oneof(
  { weight: 4, arbitrary: fc.constantFrom('1 k me 700', '1 k you 700') },
  fc.constantFrom('1 k me', '1 k', '0 me 700', '2 k other me 700', '1 k:fence 2 700'),
  fc.constantFrom('0', '-1', '07', '1.5', '99999999999', '9'.repeat(18)).map((n) => `1 k me ${n}`),
);
const sending = fc.constantFrom('EVAL', 'EVAL', 'EVAL_RO', 'MULTI');

/** All that the sender, a subscriber and a monitor see of a script, and of the lock behind it. */
async function seen(script: string, before: readonly string[], how: string, args: string) {
  const server = await openServer();
  const clients = await Promise.all([0, 1, 2].map(() => RawClient.open(server.port)));
  const [sender, subscriber, monitor] = clients as [RawClient, RawClient, RawClient];
  await sender.call('HELLO', '3');
  await sender.call('CONFIG', 'SET', 'notify-keyspace-events', 'KAmn');
  for (const line of before) await sender.call(...line.split(' '));
  await subscriber.call('PSUBSCRIBE', '*');
  await monitor.call('MONITOR');
  if (how === 'MULTI') sender.send('MULTI');
  sender.send(how === 'MULTI' ? 'EVAL' : how, script, ...args.split(' '));
  if (how === 'MULTI') sender.send('EXEC');
  sender.write(
    'PTTL k\r\nFENCE k\r\nLOCK HISTORY k\r\nSET k next\r\nPUBLISH over 1\r\nECHO over\r\n',
  );
  const lines: string[] = [];
  for (const client of clients) {
    do lines.push(await client.next());
    while (!lines.at(-1)!.includes('over'));
    client.close();
  }
  await server.close();
  return lines
    .filter((line) => !/"EVAL/.test(line))
    .map((line) =>
      line.replace(sha1(script), 'SHA').replace(/\$\d+\r\n127[\d.:]+|127[\d.:]+/g, ''),
    );
}

describe('a recognised lock script', () => {
  it('does and tells the same as in the interpreter', async () => {
    const cases = fc.tuple(lockScript, holder, circumstances, sending, words);
    const property = fc.property(cases, async ([script, held, more, how, args]) => {
      const interpreted = `${script} -- with a comment`;
      expect(recogniseLockScript(script)).toBeDefined();
      expect(recogniseLockScript(interpreted)).toBeUndefined();
      const before = [held, ...more];
      expect(await seen(script, before, how, args)).toEqual(
        await seen(interpreted, before, how, args),
      );
    });
    await fc.assert(property, { numRuns: process.env.LOCKSTEP_LONG === '1' ? 2000 : 100 });
  });

  it.each([
    `if redis.call('get',KEYS[1])~=ARGV[1] then return redis.call('del',KEYS[1]) else return 0 end`,
    `if redis.call('get',KEYS[1])==ARGV[1] then return redis.call('del',KEYS[2]) else return 0 end`,
    `if redis.call('get ',KEYS[1])==ARGV[1] then return redis.call('del',KEYS[1]) else return 0 end`,
    `if redis.call('get',KEYS[1])==ARGV[1] then return redis.call('del',KEYS[1]) else return 0.5 end`,
    `local a=redis.call('get',KEYS[1]) if b==ARGV[1] then return redis.call('del',KEYS[1]) end return 0`,
    `local redis=redis.call('get',KEYS[1]) if redis==ARGV[1] then return redis.call('del',KEYS[1]) end return 0`,
  ])('is not %s', (script) => {
    expect(recogniseLockScript(script)).toBeUndefined();
  });
});
