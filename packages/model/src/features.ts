/**
 * The feature level says what a cluster may write. It is replicated and never lowered.
 * The leader raises it once every member, including learners, has announced a higher one.
 * Until then nothing newer is written, so a member can still roll back to older software.
 * A member can hold the level: it then rises only when an operator finalizes the upgrade.
 * A new cluster does not wait for members that have not started: its first entry sets the level.
 * Nor does a cluster below FEATURE_LEVEL_FLOOR: it serves only once its leader has raised it there.
 *
 * This table has each feature's level, and what it changed. The rows of a released level are
 * frozen. docs/internals/formats.md describes what they store.
 */
export const FEATURES = {
  membership: [2, 'Added members, tombstones of removed ones, and joint configurations.'],
  optionSeeds: [2, 'Flags seed the cluster options that were never set.'],
  quota: [2, "The option `quota-backend-bytes`, and etcd's alarms."],
  preferredLeaders: [2, 'The option `preferred-leaders`.'],
  repeatedAcquire: [2, 'A repeated lock request is recorded, and no longer queues separately.'],
  sharedLocks: [2, 'Shared locks, which older members would mistake for exclusive ones.'],
  lockDelay: [2, 'Lock delays. Older members would mistake a closed lock for a held one.'],
  etcdAuth: [2, 'Users, roles and tokens.'],
  etcdOptions: [2, 'Periodic compaction, and the downgrade target.'],
  etcdCompactZero: [2, 'A store that was never compacted accepts revision 0 as a no-op.'],
  etcdKeyCost: [2, 'Long keys cost steps.'],
  zookeeperQuotas: [2, 'Members count usage, and can enforce quotas.'],
  zookeeperInlineData: [2, "Small data is stored in its node's record."],
  redisAcl: [2, 'The `ACL` commands.'],
  redisCollections: [2, 'The commands for collections.'],
  redisFunctions: [2, '`FUNCTION` and `FCALL`.'],
  redisCommands: [2, 'The other commands that level 1 lacks, such as `LCS` and `LOCK WATCH`.'],
  redisOptions: [2, 'The options and `CONFIG` directives that level 1 lacks.'],
  redisComparisons: [2, '`IFEQ` on expiry, `IFDEQ`, `IFDNE`, and specific errors of `DELEX`.'],
  redisEvents: [2, 'The event `keymiss`; corrected events of `COPY`, `MOVE` and `FLUSHALL`.'],
  redisKeysLimit: [2, '`KEYS` fails on a large database, which scripts can see.'],
  redisCosts: [2, 'Clears, written keys, failures, long names and scans of waiters cost steps.'],
  redisScanCosts: [2, 'A match costs its work instead of its worst case. Pages have a limit.'],
  redisLongDouble: [2, '`INCRBYFLOAT` adds long doubles instead of 64-bit doubles.'],
  redisLongAgo: [2, 'A time under -2^53 ms is in the past, instead of being an error.'],
  redisTracking: [2, 'Commands can carry the `tracked` flag and the places of local steps.'],
  redisLibraryName: [2, "A client's identity can include the name of its library."],
  redisAbsentWatch: [2, 'A `WATCH` of absent keys is replicated.'],
  redlockInstances: [2, 'Each Redlock instance has a database.'],
  scriptRecency: [2, 'The cache evicts by last use instead of by age, and `EVAL_RO` adds to it.'],
  lockScripts: [2, 'Well-known scripts that release or extend a lock run without Lua.'],
  scriptRandom: [2, '`math.random` no longer gives every script the same numbers.'],
  scriptLimits: [2, 'Scripts have further limits, and their calls cost more steps.'],
  scriptErrors: [2, 'An unknown subcommand has its own error inside a script.'],

  memoryLimit: [3, 'Members publish a memory limit, and apply enforces the lowest.'],
  lockLifetimes: [3, 'A late request cannot shorten a lock. An owner has one place in a queue.'],
  forcedRelease: [3, '`lockstep unlock`.'],
  observers: [3, "Observers, peer address hints and ZooKeeper's server lines."],
  bridges: [3, 'Bridged locks.'],
  consul: [3, "Consul's keys and sessions."],
  etcdFreeScans: [3, "A transaction's largest scans are free. Keys-only reads pay for no value."],
  zookeeperImport: [3, 'Imports from ZooKeeper.'],
  zookeeperAdminWrites: [3, 'Writes through the admin port.'],
  redisFences: [3, '`LOCK FENCES`, and the option `redis-future-tokens`.'],
  redisAbsentNames: [3, 'ACL rules can name what only Redis or Valkey has.'],
  redisAdminRight: [3, 'A command records whether its client may administer.'],
  redisClaims: [3, 'A string records that it was created as a lock.'],
  redisSubscriptions: [3, 'Subscriber counts are replicated instead of gossiped.'],

  initialLevel: [4, "A new cluster's first entry sets its level."],
  durableNotices: [4, "A follower commits on the leader's durable notice."],
  largeHeap: [4, 'The data no longer has to fit a heap of half the memory.'],
  memberCalls: [4, "Members answer each other's questions about their clients."],
  strictBridges: [4, 'Every possible claim on a bridged lock is queued or refused.'],
  tenants: [4, 'Tenants.'],
  consulServices: [4, "Consul's services and checks."],
  consulTxnV2: [4, 'A transaction may insist. A key that it creates and deletes has a tombstone.'],
  zookeeperSubjects: [4, "A certificate's subject is spelled as in Java."],
  zookeeperSuperUser: [4, 'The SASL user `super` matches every `sasl` ACL entry.'],
  redissonTokens: [4, "Redisson's fenced lock gets at least the revision as its token."],
  redisCutOver: [4, 'Forwarding to an old Redis, and the cut-over.'],

  redisCutOverReport: [5, 'Plans have lists, and members record what clients would miss.'],
  redisShortPages: [5, 'A scan in the log shortens its page instead of exceeding the budget.'],
  undoneRevisions: [5, 'The state records what a restore undid.'],
  tenantDatabases: [5, 'A tenant can own a Redis database.'],
  tenantShares: [5, 'Apply bounds or charges everything that tenants share.'],
  tenantWrites: [5, "A tenant's `put`, `del` and `unlock`, which check ZooKeeper's ACLs."],
  reservedNames: [5, "No prefix lets a tenant publish on the server's own channels."],
  derivedChannels: [5, 'A tenant can use more channels that libraries derive from its keys.'],

  overtaking: [6, 'Entries can mark runs as late, and members as unreachable.'],
  scriptCredit: [6, "Collections add to a script's budget, and its `LREM` calls share work."],
  lockHistory: [6, "Members answer each other's questions about their lock history."],
  redisKeepAlive: [6, '`CONFIG SET` accepts `tcp-keepalive`.'],
  redisOwnedSwap: [6, '`SWAPDB` refuses a database that a tenant owns.'],
  waiterCalls: [6, 'Members report the clients that wait for a lock outside its queue.'],

  lateHolds: [7, 'A late command gives way only to a newer hold, unless its caller has gone.'],
  historyGivesWay: [7, "By default, etcd's history is compacted before it fills the cluster."],
  quietWatchers: [7, 'An automatic compaction records in which key ranges it drops deletions.'],
  redisIdleTimeout: [7, '`CONFIG SET` accepts `timeout`.'],
  zookeeperLastNumber: [7, 'An ephemeral znode gets no negative sequence number.'],
  redisStreamCount: [7, "A stream's count of added entries is exact, and ends at 2^53 - 1."],
  redisAclRules: [7, 'ACL rules can name `acl` and its subcommands.'],
  numberedContenders: [7, 'A bridge queues the etcd keys `NAME/LEASE-NUMBER`.'],
  historyDigests: [7, 'The lock history has a digest of a value that may not be a lock owner.'],
  trackedPrefixes: [
    7,
    'The journal has the changes under tracked prefixes, for `lockstep rollback`.',
  ],
  historyByTime: [7, "The lock history's pages go by time."],

  closedPipelines: [8, "A closed connection's commands are undone from the first undone one on."],
  storedChanges: [8, 'The state has the changes under tracked prefixes, and commands an author.'],
  lateRequestAge: [8, 'The option `late-request-age`.'],
  redisBitfield: [8, '`BITFIELD` and `BITFIELD_RO`.'],
  redisWholeWhenFull: [8, 'A full store undoes an `EXEC` or script that it would stop halfway.'],
  consulDeletedPrefixes: [8, 'Surplus tombstones are merged by prefix instead of being dropped.'],
  redisStoredKeepAlive: [8, '`CONFIG SET tcp-keepalive` sets a cluster option.'],
  redisPrefixes: [8, "`KEYS`, and a script's `SCAN`, read only the keys with the prefix."],
  redisLastingMaster: [8, "Sentinel's master stays through a change of leader."],
  measuredCosts: [8, 'Lua tables, replies in scripts and sorted ranges cost fewer steps.'],

  largeRequests: [9, "Redis's plain commands get many budgets, and each script its own."],
  etcdFreeWrites: [9, 'A transaction pays no fixed steps for a put or a deletion.'],
  zookeeperLargeFrames: [9, '`jute.maxbuffer` can exceed 4,000,000 bytes.'],
  commandParts: [9, 'A large command can enter the log in parts.'],
  orderedRenewals: [9, 'A member tells the leader which renewals precede a doubted command.'],
  replacedValues: [9, 'A late overwrite that gives way to a newer one leaves no hole.'],
  unchangedWrites: [9, 'A write that leaves a tracked key as it was is not recorded.'],
  expectedBackup: [9, 'The option `backup-expected`.'],
  redisSentinelReplicas: [9, 'The option `redis-sentinel-replicas`.'],

  redisSentinelPrimaries: [10, "Valkey's names for Sentinel's subcommands."],
  etcdMove: [10, "A cluster restored from etcd's directories keeps its id, and agrees on hashes."],

  forcedLevel: [11, 'A leader raises older data to the floor, without the absent members.'],
  snapshotLevels: [11, "The summary of a backup's snapshot has its feature level."],
  literalNames: [11, "The command in a tenant's refusal has `--escaped` if its prefix needs that."],
  issuedTokens: [11, 'By default, a fenced write refuses a token that was never issued.'],
  consulMachines: [
    11,
    'Each client address has its own Consul node name, and its own service ids.',
  ],

  jointHolds: [12, 'One hold can have a name as a Redis lock and as an etcd lock.'],
  controller: [12, 'The leader gives out the runs of jobs, and the partitions of groups.'],
} as const satisfies Record<string, readonly [level: number, change: string]>;

/**
 * Each feature's level. A procedure, keyspace or option names it as `since`, and a Redis command as
 * `level`. Other code asks `featureLevel >= SINCE.bridges`. Only apply asks for a level up to the
 * floor. If those levels need code of their own, it goes into the folder's `legacy.ts`.
 */
export const SINCE = Object.fromEntries(
  Object.entries(FEATURES).map(([name, [level]]) => [name, level]),
) as { readonly [Name in keyof typeof FEATURES]: number };

/** The newest and the oldest level whose entries this software can apply. */
export const FEATURE_LEVEL: number = Math.max(...Object.values(SINCE));
export const FEATURE_LEVEL_OLDEST = 1;
/** The previous release's level. Below it, a member only replays, and serves no client. */
export const FEATURE_LEVEL_FLOOR = 11;
