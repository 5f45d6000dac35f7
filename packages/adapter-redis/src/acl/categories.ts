import type { CommandFlag, CommandSpec } from '../state/command.ts';
import { hasFlag } from '../state/command.ts';

/** Categories that do not follow from a command's flags, with their commands. */
const NAMED: Readonly<Record<string, string>> = {
  keyspace:
    'del unlink exists touch type rename renamenx copy move keys scan randomkey dbsize flushdb ' +
    'flushall object expire pexpire expireat pexpireat ttl pttl expiretime pexpiretime persist ' +
    'delex msetex dump restore swapdb',
  string:
    'get mget mset msetnx append strlen getrange substr setrange incr decr incrby decrby lcs ' +
    'incrbyfloat set setnx setex psetex getset getdel getex digest delex delifeq msetex increx',
  hash:
    'hset hmset hsetnx hget hmget hexists hstrlen hlen hdel hincrby hincrbyfloat hkeys hvals ' +
    'hgetall hrandfield hscan',
  list:
    'lpush rpush lpushx rpushx lpop rpop llen lindex lrange ltrim lset linsert lrem lpos lmove ' +
    'rpoplpush lmpop blpop brpop blmove brpoplpush blmpop sort sort_ro',
  set:
    'sadd srem smove sismember smismember scard smembers spop srandmember sscan sinter sunion ' +
    'sdiff sinterstore sunionstore sdiffstore sintercard sort sort_ro',
  sortedset:
    'zadd zincrby zrem zcard zscore zmscore zrank zrevrank zpopmin zpopmax zrandmember zscan ' +
    'zrange zrevrange zrangebyscore zrevrangebyscore zrangebylex zrevrangebylex zrangestore ' +
    'zcount zlexcount zremrangebyrank zremrangebyscore zremrangebylex zunion zunionstore zinter ' +
    'zinterstore zdiff zdiffstore zintercard zmpop bzpopmin bzpopmax bzmpop sort sort_ro',
  stream: 'xadd xtrim xdel xlen xrange xrevrange xread xsetid xinfo',
  connection:
    'ping echo select auth hello quit reset client wait waitaof readonly readwrite asking command',
  transaction: 'multi exec discard watch unwatch',
  scripting: 'eval evalsha eval_ro evalsha_ro script fcall fcall_ro function',
  lock: 'lock fence guard',
  admin:
    'client|list client|kill client|unblock client|no-evict role config slowlog latency monitor ' +
    'debug acl|setuser acl|getuser acl|deluser acl|list acl|users acl|log acl|dryrun acl|save ' +
    'acl|load lock|force lock|delay lock|unfence lock|fences client|pause client|unpause',
  dangerous: 'info keys flushdb flushall sentinel sort sort_ro restore swapdb',
};

/** The flags of these commands say how they reach the log, not what they do to data. */
const NO_DATA =
  /^(eval|fcall|script\||acl\||function\|(list|dump|stats)|watch$|time$|config\||guard$)/;

/** In the order of ACL CAT. */
export const CATEGORIES: readonly string[] = [
  ...['keyspace', 'read', 'write', 'set', 'sortedset', 'list', 'hash', 'string', 'stream'],
  ...['pubsub', 'admin', 'fast', 'slow', 'blocking', 'dangerous', 'connection', 'transaction'],
  ...['scripting', 'lock'],
];

const named = new Map(
  Object.entries(NAMED).map(([category, commands]) => [category, new Set(commands.split(' '))]),
);

const FLAGS: Readonly<Record<string, CommandFlag>> = {
  read: 'readonly',
  write: 'write',
  pubsub: 'pubsub',
  fast: 'fast',
  blocking: 'blocking',
};

/** Whether a command, or a subcommand by its full name, belongs to a category. */
export function isInCategory(spec: CommandSpec, category: string): boolean {
  const { name } = spec;
  const commands = named.get(category);
  if (commands?.has(name) || commands?.has(name.split('|', 1)[0]!)) return true;
  if (category === 'dangerous') return isInCategory(spec, 'admin');
  if (category === 'slow') return !isInCategory(spec, 'fast');
  if (/^bzpop(min|max)$/.test(name) && category === 'fast') return true;
  const flag = FLAGS[category];
  if (flag === undefined || !hasFlag(spec, flag)) return false;
  return (category !== 'read' && category !== 'write') || !NO_DATA.test(name);
}
