import type { ByteString } from '@lockstep/model';
import type { CommandSpec } from '../state/command.ts';
import { keysOf, type Resolve, WRAPPERS_MAX } from '../state/command-keys.ts';
import { raisesFence } from '../state/fence.ts';
import { type Reply, status } from '../wire/reply.ts';
import { keyAccess } from './key-access.ts';

const byCommand = (rows: Readonly<Record<string, string>>): ReadonlyMap<string, string> =>
  new Map(
    Object.entries(rows).flatMap(([value, names]) => names.split(' ').map((name) => [name, value])),
  );

/** Flags that `keyAccess` cannot derive. The flags after a comma apply to the further keys. */
const FLAGS = byCommand({
  'OW insert': 'setnx msetnx',
  'OW update': 'mset msetex setex psetex restore',
  'OW update,RO access': 'sunionstore sdiffstore zunionstore zinterstore zdiffstore zrangestore',
  'RM delete': 'del unlink',
  'RO access,OW update': 'copy sort',
  'RW access delete':
    'getdel spop lpop rpop lmpop blpop brpop blmpop zpopmin zpopmax zmpop bzpopmin bzpopmax ' +
    'bzmpop delex delifeq',
  'RW access delete,OW insert': 'renamenx',
  'RW access delete,OW update': 'rename',
  'RW access delete,RW insert': 'smove lmove rpoplpush blmove brpoplpush',
  'RW access update variable_flags': 'set',
  'RW delete':
    'srem hdel ltrim lrem zrem zremrangebyrank zremrangebyscore zremrangebylex xtrim xdel',
  'RW insert': 'append sadd hsetnx lpush rpush lpushx rpushx linsert',
  'RW update,RO access': 'sinterstore',
});

/** Commands whose key count is the second argument instead of the first. */
const COUNTED_SECOND = /^(eval|fcall|b[lz]mpop)/;

const map = (...items: Reply[]): Reply => ({ kind: 'map', items });
const flagSet = (flags: string): Reply => ({ kind: 'set', items: flags.split(' ').map(status) });
const method = (type: string, ...spec: Reply[]) => map('type', type, 'spec', map(...spec));
const index = (at: number) => method('index', 'index', at);
const range = (last: number, step = 1, limit = 0) =>
  method('range', 'lastkey', last, 'keystep', step, 'limit', limit);
const counted = (step = 1) => method('keynum', 'keynumidx', 0, 'firstkey', 1, 'keystep', step);
const keySpec = (flags: string, begin = method('unknown'), find = method('unknown')) =>
  map('flags', flagSet(flags), 'begin_search', begin, 'find_keys', find);

/** Flags of the first key, and of the others where they differ. */
function flagsOf(spec: CommandSpec, argv: readonly ByteString[] = []): readonly string[] {
  const { read, write } = keyAccess(spec, argv, 0);
  if (spec.name === 'set' && argv.length > 0) return [read ? 'RW access update' : 'OW update'];
  const access = read ? ' access' : '';
  return FLAGS.get(spec.name)?.split(',') ?? [write ? `RW${access} update` : `RO${access}`];
}

/** The key specifications of COMMAND INFO: where the keys are, and how they are accessed. */
export function keySpecs(spec: CommandSpec): Reply[] {
  const { name, keys } = spec;
  const [first, last, step] = keys;
  const [flags = '', further] = flagsOf(spec);
  const head = keySpec(flags, index(1), range(0));
  if (spec.wraps !== undefined) return [keySpec('RW access update variable_flags')];
  if (name === 'sort') return [head, keySpec(flags), keySpec(further!)];
  if (name === 'sort_ro') return [head, keySpec(flags)];
  if (name === 'msetex') return [keySpec(flags, index(1), counted(2))];
  if (name === 'xread') {
    const begin = method('keyword', 'keyword', 'STREAMS', 'startfrom', 1);
    return [keySpec(flags, begin, range(-1, 1, 2))];
  }
  const find = (from: number) =>
    spec.keysOf === undefined ? range(last < 0 ? last : last - from, step) : counted();
  if (further !== undefined) return [head, keySpec(further, index(2), find(2))];
  if (first > 0) return [keySpec(flags, index(first), find(first))];
  if (spec.keysOf === undefined) return [];
  return [keySpec(flags, index(COUNTED_SECOND.test(name) ? 2 : 1), counted())];
}

/** COMMAND GETKEYSANDFLAGS, for arguments in which `keysOf` has found the keys. */
export function keysWithFlags(
  spec: CommandSpec,
  argv: readonly ByteString[],
  resolve: Resolve,
  wrappers = 0,
): Reply[] {
  if (spec.wraps !== undefined) {
    const words = argv.slice(spec.wraps(argv));
    const inner = words.length === 0 || wrappers === WRAPPERS_MAX ? undefined : resolve(words);
    if (inner === undefined || 'kind' in inner) return [];
    const wrapped = keysWithFlags(inner, words, resolve, wrappers + 1);
    return raisesFence(argv) ? wrapped : [[argv[1]!, flagSet('RO access')], ...wrapped];
  }
  const [first, further = first] = flagsOf(spec, argv).map(flagSet);
  return (keysOf(spec, argv, resolve) ?? []).map((key, at) => [key, at === 0 ? first! : further!]);
}
