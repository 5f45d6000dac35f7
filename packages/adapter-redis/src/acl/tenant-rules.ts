// What a tenant may do with each command. Apply uses the rules: a change needs a feature level.

export type TenantRule =
  /** The tenant must own the command's keys. */
  | 'keys'
  | 'channels'
  /** The command itself leaves out other tenants' names and connections. */
  | 'filtered'
  /** The command shows and changes nothing of another tenant. */
  | 'open'
  | 'closed';

const COMMANDS: Readonly<Record<TenantRule, string>> = {
  keys: `
    get mget mset msetnx append strlen getrange substr setrange incr decr incrby decrby incrbyfloat
    increx lcs set msetex setnx setex psetex getset getdel getex delex digest delifeq
    sadd srem smove sismember smismember scard smembers spop srandmember sscan sinter sunion sdiff
    sinterstore sunionstore sdiffstore sintercard
    hset hmset hsetnx hget hmget hexists hstrlen hlen hdel hincrby hincrbyfloat hkeys hvals hgetall
    hrandfield hscan
    lpush rpush lpushx rpushx lpop rpop llen lindex lrange ltrim lset linsert lrem lpos lmove
    rpoplpush lmpop blpop brpop blmove brpoplpush blmpop
    zadd zincrby zrem zcard zscore zmscore zrank zrevrank zpopmin zpopmax zrandmember zscan zrange
    zrevrange zrangebyscore zrevrangebyscore zrangebylex zrevrangebylex zrangestore zcount zlexcount
    zremrangebyrank zremrangebyscore zremrangebylex zintercard zunion zunionstore zinter zinterstore
    zdiff zdiffstore zmpop bzpopmin bzpopmax bzmpop sort sort_ro
    xadd xtrim xdel xlen xrange xrevrange xsetid xinfo|stream xinfo|groups xread
    del unlink exists touch type rename renamenx copy move dump restore memory|usage
    object|encoding object|refcount object|idletime object|freq
    expire pexpire expireat pexpireat ttl pttl expiretime pexpiretime persist watch
    eval evalsha eval_ro evalsha_ro
    lock|acquire lock|release lock|extend lock|token lock|check lock|info lock|queue lock|cancel
    lock|force lock|watch lock|history lock|unfence fence guard client|fence`,
  channels: 'publish spublish subscribe psubscribe ssubscribe pubsub|numsub pubsub|shardnumsub',
  filtered: `
    keys scan lock|list info config|get client|list client|kill client|unblock client|tracking
    pubsub|channels pubsub|shardchannels pubsub|numpat`,
  open: `
    ping echo select auth hello quit reset time role wait waitaof multi exec discard unwatch
    unsubscribe punsubscribe sunsubscribe script|load script|exists acl|whoami
    client|id client|getname client|setname client|setinfo client|info client|reply client|no-evict
    client|no-touch client|capa client|caching client|trackinginfo client|getredir client|fencing
    cluster|slots cluster|shards cluster|nodes cluster|info cluster|myid cluster|keyslot
    readonly readwrite asking
    sentinel|get-master-addr-by-name sentinel|masters sentinel|master sentinel|sentinels
    sentinel|replicas sentinel|slaves sentinel|myid sentinel|ckquorum
    command command|count command|list command|info command|docs command|getkeys
    command|getkeysandflags`,
  closed: `
    randomkey dbsize flushdb flushall swapdb debug monitor cluster|reset client|pause client|unpause
    config|set config|resetstat config|rewrite slowlog|get slowlog|len slowlog|reset
    latency|latest latency|history latency|reset latency|histogram latency|doctor
    script|flush script|kill fcall fcall_ro function|load function|list function|delete
    function|flush function|dump function|restore function|stats function|kill
    lock|delay lock|fences
    acl|setuser acl|deluser acl|getuser acl|list acl|users acl|dryrun acl|cat acl|genpass acl|log
    acl|save acl|load`,
};

export const TENANT_RULES: ReadonlyMap<string, TenantRule> = new Map(
  Object.entries(COMMANDS).flatMap(([rule, names]) =>
    names
      .trim()
      .split(/\s+/)
      .map((name) => [name, rule as TenantRule] as const),
  ),
);

/** Closed commands that cover one database, and so are open to its owner. */
export const FOR_OWNERS: ReadonlySet<string> = new Set([
  'randomkey',
  'dbsize',
  'flushdb',
  'flushall',
]);

/** A command without a rule is closed. */
export const tenantRuleOf = (name: string): TenantRule =>
  TENANT_RULES.get(name) ?? (name.endsWith('|help') ? 'open' : 'closed');
