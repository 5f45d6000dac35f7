import type { ByteString } from '@lockstep/model';

const wordsOf = (text: string): ReadonlySet<string> => new Set(text.split(/\s+/));

// Frozen: apply accepts these names from level 3 on. A name stays here when its command is added.
const CATEGORIES = wordsOf(
  'array bitmap geo hyperloglog bloom cms cuckoo json search tdigest timeseries topk',
);

const COMMANDS = wordsOf(`arcount ardel ardelrange arget argetrange argrep arinfo arinsert
  arlastitems arlen armget armset arnext arop arring arscan arseek arset bgrewriteaof bgsave
  bitcount bitfield bitfield_ro bitop bitpos clusterscan commandlog failover geoadd geodist geohash
  geopos georadius georadius_ro georadiusbymember georadiusbymember_ro geosearch geosearchstore
  getbit hexpire hexpireat hexpiretime hgetdel hgetex host: hotkeys hpersist hpexpire hpexpireat
  hpexpiretime hpttl hsetex httl lastsave lolwut migrate module pfadd pfcount pfdebug pfmerge
  pfselftest post psync replconf replicaof restore-asking save setbit shutdown slaveof stralgo sync
  trimslots vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr
  vsim xack xackdel xautoclaim xcfgset xclaim xdelex xgroup xidmprecord xnack xpending xreadgroup`);

/** Missing subcommands of commands that Lockstep has. */
const SUBCOMMANDS = wordsOf(`acl|help client|help client|import-source cluster|addslots
  cluster|addslotsrange cluster|bumpepoch cluster|cancelslotmigrations cluster|count-failure-reports
  cluster|countkeysinslot cluster|delslots cluster|delslotsrange cluster|failover cluster|flushslot
  cluster|flushslots cluster|forget cluster|getkeysinslot cluster|getslotmigrations cluster|help
  cluster|links cluster|meet cluster|migrateslots cluster|migration cluster|myshardid
  cluster|replicas cluster|replicate cluster|saveconfig cluster|set-config-epoch cluster|setslot
  cluster|slaves cluster|slot-stats cluster|syncslots command|help config|help function|help
  latency|graph latency|help memory|doctor memory|help memory|malloc-stats memory|purge memory|stats
  object|help pubsub|help script|debug script|help script|show slowlog|help xinfo|consumers
  xinfo|help`);

/** Modules name their commands like `json.set`. */
const MODULE_COMMAND = /^\w+\.[\w.-]+$/;

export const isAbsentCategory = (name: ByteString): boolean => CATEGORIES.has(name);

/**
 * Whether a rule (lower case, without its sign) names something that only Redis or Valkey had at
 * level 3. Such a rule is kept, and takes effect if the command is added. Unknown names are refused
 * instead, because a mistyped `-flushall` would leave the command allowed.
 */
export function isAbsentName(name: ByteString): boolean {
  if (name.startsWith('@')) return isAbsentCategory(name.slice(1));
  const command = name.split('|', 1)[0]!;
  return COMMANDS.has(command) || SUBCOMMANDS.has(name) || MODULE_COMMAND.test(command);
}
