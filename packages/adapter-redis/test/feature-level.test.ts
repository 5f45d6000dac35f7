import { expect, it } from 'vitest';
import { connected } from './connected.ts';

const NOT_ALLOWED = '-ERR This Redis command is not allowed from script';
const UNKNOWN_DIRECTIVE = '-ERR Unknown option or number of arguments for CONFIG SET';
const UNKNOWN_NAME = 'Unknown command or category name in ACL';
const script = (words: string) => `EVAL return(redis.pcall(${words})) 0`;

// A script can store any reply, so that even errors must be those of the oldest member.
it.each([
  [1, 'DELEX k IFEQ', '-ERR syntax error'],
  [2, 'DELEX k IFEQ', "-ERR wrong number of arguments for 'delex' command"],
  [1, 'DELEX k IF a', '-ERR syntax error'],
  [2, 'DELEX k IF a', ':0'],
  [1, script("'slowlog','len'"), '-ERR Unknown Redis command called from script'],
  [2, script("'slowlog','len'"), NOT_ALLOWED],
  [1, script("'client','pause',1"), "-ERR unknown subcommand 'pause'. Try CLIENT HELP."],
  [1, script("'lock','help'"), "-ERR unknown subcommand 'help'. Try LOCK HELP."],
  [1, script("'cluster','other'"), NOT_ALLOWED],
  [1, 'INCRBYFLOAT k 1e-18', '$20\r\n0.000000000000000001'],
  [2, 'INCRBYFLOAT k 1e-18', '$1\r\n0'],
  [1, script("'lcs','a','b'"), '-ERR Unknown Redis command called from script'],
  [
    1,
    script("'command','getkeysandflags'"),
    "-ERR unknown subcommand 'getkeysandflags'. Try COMMAND HELP.",
  ],
  [
    2,
    'COMMAND GETKEYSANDFLAGS GUARD l 1 GUARD HIGH r 1 TYPE k',
    '*2 *2 $1 l *2 +RO +access *2 $1 k *1 +RO'.replaceAll(' ', '\r\n'),
  ],
  [1, 'INCRBYFLOAT k 0x10', '-ERR value is not a valid float'],
  [2, 'INCRBYFLOAT k 0x10', '$2\r\n16'],
  [7, script("'bitfield','k'"), '-ERR Unknown Redis command called from script'],
  [8, script("'bitfield','k'"), '*0'],
  ...['+bitfield', '+bitfield|get', '+@bitmap'].flatMap((rule): [number, string, string][] => [
    [2, `ACL SETUSER u ${rule}`, `-ERR Error in ACL SETUSER modifier '${rule}': ${UNKNOWN_NAME}`],
    [3, `ACL SETUSER u ${rule}`, '+OK'],
  ]),
  [1, 'SLOWLOG RESET', '+OK'],
  [1, 'CONFIG SET lock-barging yes', `${UNKNOWN_DIRECTIVE} - 'lock-barging'`],
  [1, 'CONFIG SET reported-version 8.4.0', `${UNKNOWN_DIRECTIVE} - 'reported-version'`],
])('at feature level %i, %s is answered %s', async (level, command, reply) => {
  const { client } = await connected({}, undefined, level);
  expect(await client.call(...command.split(' '))).toBe(`${reply}\r\n`);
});

it.each([
  [2, 1],
  [3, 2],
])('at feature level %i, SET with and without NX leave %i states', async (level, count) => {
  const hashes = new Set<string>();
  for (const condition of [[], ['NX']]) {
    const { server, client } = await connected({}, undefined, level);
    await client.call('SET', 'lock', 'me', 'PX', '1000', ...condition);
    hashes.add(server.replica.state.stateHash());
  }
  expect(hashes.size).toBe(count);
});
