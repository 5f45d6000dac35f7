import { sha1 } from '../src/wire/sha1.ts';
import { apply, reply, undone } from './machine.ts';

/**
 * What commands of lock users cost at apply: entries of 100 commands through the state machine, an
 * image that only gathers behind it; the fastest of many entries, which other work disturbs least.
 *   node --conditions=@lockstep/source --import tsx packages/adapter-redis/bench/apply.ts
 */
const COMMANDS = 100;
const ENTRIES = 500;

const RELEASE =
  'if redis.call("get",KEYS[1]) == ARGV[1] then return redis.call("del",KEYS[1]) else return 0 end';
const EXTEND =
  'if redis.call("get",KEYS[1]) == ARGV[1] then ' +
  'return redis.call("pexpire",KEYS[1],ARGV[2]) else return 0 end';

apply([
  ['SCRIPT', 'LOAD', RELEASE],
  ['SCRIPT', 'LOAD', EXTEND],
]);
const keys = Array.from({ length: COMMANDS }, (_, i) => `lock:${i}`);
const owner = 'a-random-owner-of-32-characters-';
let turn = 0;
const kinds: Record<string, (key: string) => string[]> = {
  'SET NX PX, taken': (key) => ['SET', key, owner, 'NX', 'PX', '30000'],
  'SET NX PX, held by another': (key) => ['SET', key, 'somebody', 'NX', 'PX', '30000'],
  'EVALSHA get, pexpire': (key) => ['EVALSHA', sha1(EXTEND), '1', key, owner, '30000'],
  // Two scripts in turn, so that each call moves one to the front of those that are kept.
  'EVAL get, pexpire': (key) => [
    'EVAL',
    EXTEND + ' '.repeat(1 + (turn++ % 2)),
    '1',
    key,
    owner,
    '30000',
  ],
  'EVALSHA get, del': (key) => ['EVALSHA', sha1(RELEASE), '1', key, owner],
};
const fastest = new Map<string, number>();
for (let round = 0; round < ENTRIES; round++) {
  for (const [name, words] of Object.entries(kinds)) {
    const micros = apply(keys.map(words));
    fastest.set(name, Math.min(fastest.get(name) ?? Number.POSITIVE_INFINITY, micros));
  }
}
if (undone > 0) throw new Error(`${undone} commands were undone`);
if (reply !== 1) throw new Error(`the last release answered ${reply}`);
for (const [name, micros] of fastest) {
  console.log(`${name.padEnd(27)} ${micros.toFixed(2)} µs at apply`);
}
