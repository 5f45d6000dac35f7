import { limitRefusals } from '@lockstep/listener';
import type { ByteString } from '@lockstep/model';
import type { StateReader } from '@lockstep/state-machine';
import { liveBytesMax } from '@lockstep/state-machine';
import { usageOf } from '@lockstep/tenants';
import type { ClientSession, ServerContext } from '../local/client-session.ts';
import { percentile } from '../local/command-log.ts';
import { publishedMembers } from '../local/modes.ts';
import { isReplica, masterOfReplica } from '../local/role.ts';
import { masterOf } from '../local/sentinel-master.ts';
import { replicasOf } from '../local/sentinel-replicas.ts';
import { maySee } from '../local/session-options.ts';
import { databasesFrom, keyspaceOf, scriptKeyspace } from '../state/keyspaces.ts';
import type { ScanIndex } from '../state/scan.ts';
import { reportedVersion } from '../state/version.ts';
import type { Reply } from '../wire/reply.ts';
import type { PortMode } from '../wire/wire.ts';

type Fields = readonly (readonly [name: string, value: string | number])[];
type Section = (session: ClientSession) => Fields;

const serverSection: Section = ({ server, mode, localAddress }) => {
  const uptime = Math.floor((server.clock.monotonicMs() - server.startedMs) / 1000);
  const members = server.replica.state.members();
  const own = members.find(({ id }) => id === server.replica.member);
  return [
    ['redis_version', server.replica.state.option(reportedVersion)],
    ['server_name', 'lockstep'],
    ['lockstep_version', own?.version ?? ''],
    // From these two, `lockstep lock` learns where the client libraries take their locks.
    ['lockstep_endpoints', members.flatMap(({ addresses }) => addresses.etcd || []).join(',')],
    ['lockstep_local_address', localAddress],
    ['redis_mode', mode],
    ['os', 'any'],
    ['arch_bits', 64],
    ['process_id', server.replica.member],
    ['run_id', server.runId],
    ['tcp_port', server.port],
    ['uptime_in_seconds', uptime],
    ['uptime_in_days', Math.floor(uptime / 86_400)],
    ['hz', 10],
    ['executable', 'lockstep'],
    ['config_file', ''],
  ];
};

const clients: Section = (session) => {
  const { sessions, pause, settings } = session.server;
  const seen = [...sessions.values()].filter((one) => maySee(session, one));
  const isBlocked = (one: ClientSession) => one.blocked || pause.waiting.has(one);
  return [
    ['connected_clients', seen.length],
    ['cluster_connections', 0],
    ['maxclients', settings.get('maxclients') ?? ''],
    ['blocked_clients', seen.filter(isBlocked).length],
    ['tracking_clients', seen.filter((one) => one.tracking !== undefined).length],
  ];
};

const memory: Section = ({ server, tenant }) => {
  const { state } = server.replica;
  const bytes = tenant === undefined ? state.liveBytes : (usageOf(state, tenant)?.bytes ?? 0);
  const limit = tenant === undefined ? liveBytesMax(state) : Number.POSITIVE_INFINITY;
  const max = Number.isFinite(limit) ? limit : 0;
  return [
    ['used_memory', bytes],
    ['used_memory_human', `${(bytes / 1024).toFixed(2)}K`],
    ['used_memory_rss', bytes],
    ['maxmemory', max],
    ['maxmemory_human', max === 0 ? '0B' : `${(max / 2 ** 20).toFixed(2)}M`],
    ['maxmemory_policy', 'noeviction'],
    ['number_of_cached_scripts', server.replica.state.size(scriptKeyspace)],
  ];
};

/** The Raft log is always on and synced, so report AOF as enabled and RDB as idle. */
const persistence: Section = ({ server }) => [
  ['loading', server.replica.serving ? 0 : 1],
  ['async_loading', 0],
  ['rdb_changes_since_last_save', 0],
  ['rdb_bgsave_in_progress', 0],
  ['rdb_last_bgsave_status', 'ok'],
  ['aof_enabled', 1],
  ['aof_rewrite_in_progress', 0],
  ['aof_last_write_status', 'ok'],
];

/** Adds the open connections' bytes here, so that a request has nothing more to count. */
export function trafficOf(server: ServerContext, direction: 'bytesIn' | 'bytesOut'): number {
  let bytes = server.statistics[direction];
  for (const { flow } of server.sessions.values()) bytes += flow.client[direction];
  return bytes;
}

const statistics: Section = ({ server }) => [
  ['total_connections_received', server.statistics.connections],
  ['total_commands_processed', server.statistics.commands],
  ['total_net_input_bytes', trafficOf(server, 'bytesIn')],
  ['total_net_output_bytes', trafficOf(server, 'bytesOut')],
  ['rejected_connections', server.statistics.rejectedConnections],
  ['instantaneous_ops_per_sec', server.statistics.commandsPerSecond],
  ['expired_keys', server.statistics.expiredKeys],
  ['evicted_keys', 0],
  ['keyspace_hits', server.statistics.hits],
  ['keyspace_misses', server.statistics.misses],
  ['pubsub_channels', server.pubsub.nameCount('channel')],
  ['pubsub_patterns', server.pubsub.nameCount('pattern')],
  ['pubsubshard_channels', server.pubsub.nameCount('shard')],
  ['tracking_total_keys', server.tracking.keys],
  ['tracking_total_items', server.tracking.readers],
  ['tracking_total_prefixes', server.tracking.prefixes],
  ['total_error_replies', server.statistics.errors],
  ['redlock_on_one_cluster', server.redlock.seen],
  // Of all protocols.
  ['limit_refusals', [...limitRefusals.values()].reduce((sum, count) => sum + count, 0)],
];

function roleFields(server: ServerContext, mode: PortMode): Fields {
  if (!isReplica(server, mode)) return [['role', 'master']];
  const master = masterOfReplica(server, mode);
  return [
    ['role', 'slave'],
    ['master_host', master?.host ?? ''],
    ['master_port', master?.port ?? 0],
    ['master_link_status', server.replica.inContact ? 'up' : 'down'],
  ];
}

/** No replica is counted: Redisson would wait for them, and Dapr's lock would refuse to start. */
const replication: Section = ({ server, mode }) => [
  ...roleFields(server, mode),
  ['connected_slaves', 0],
  ['master_failover_state', 'no-failover'],
  ['master_replid', server.runId],
  ['master_repl_offset', server.replica.state.appliedIndex],
];

const sentinel: Section = ({ server }) => {
  const master = masterOf(server);
  const shown = master ?? server.masterNews.lastNamed;
  const parts = [
    `name=${server.sentinelName}`,
    `status=${master ? 'ok' : 'sdown'}`,
    `address=${shown?.host ?? '?'}:${shown?.port ?? 0}`,
    `slaves=${master ? replicasOf(server, master).length : 0}`,
    `sentinels=${publishedMembers(server, 'redis-sentinel').length}`,
  ];
  return [
    ['sentinel_masters', 1],
    ['sentinel_tilt', 0],
    ['sentinel_tilt_since_seconds', -1],
    ['sentinel_running_scripts', 0],
    ['sentinel_scripts_queue_length', 0],
    ['sentinel_simulate_failure_flags', 0],
    ['master0', parts.join()],
  ];
};

/** Durations are what the client sees, including the commit. */
const commands: Section = ({ server: { log } }) =>
  [...new Set([...log.counts.keys(), ...log.rejected.keys()])].map((name) => {
    const { calls = 0, failed = 0, tookMs = 0 } = log.counts.get(name) ?? {};
    const rejected = log.rejected.get(name) ?? 0;
    const usec = Math.round(tookMs * 1000);
    const perCall = ((tookMs * 1000) / Math.max(1, calls)).toFixed(2);
    const times = `calls=${calls},usec=${usec},usec_per_call=${perCall}`;
    return [`cmdstat_${name}`, `${times},rejected_calls=${rejected},failed_calls=${failed}`];
  });

/** CPU seconds of the whole process, including the other protocols. */
const processor: Section = () => {
  const { system, user } = process.cpuUsage();
  return [
    ['used_cpu_sys', (system / 1e6).toFixed(6)],
    ['used_cpu_user', (user / 1e6).toFixed(6)],
  ];
};

const latencies: Section = ({ server }) =>
  [...server.log.counts].map(([name, count]) => {
    const parts = [50, 99, 99.9].map((part) => `p${part}=${percentile(count, part / 100)}`);
    return [`latency_percentiles_usec_${name}`, parts.join(',')];
  });

/** Lock events of the whole cluster since this member started. */
const locks: Section = ({ server }) => [
  ...[...server.lockHistory.counts].map(([name, { times }]) => [`lock_${name}`, times] as const),
  ['redlock_on_one_cluster', server.redlock.seen],
];

const errors: Section = ({ server }) =>
  [...server.log.errors].map(([code, count]) => [`errorstat_${code}`, `count=${count}`]);

const raft: Section = ({ server }) => {
  const status = server.replica.status();
  return [
    ['raft_member', status.member],
    ['raft_role', status.role],
    ['raft_leader', status.leader],
    ['raft_term', status.term],
    ['raft_commit_index', status.commitIndex],
    ['raft_applied_index', status.appliedIndex],
    ['revision', status.revision],
    ['in_contact', server.replica.inContact ? 1 : 0],
    ['health', status.health],
  ];
};

/** As in Redis, the average TTL is computed from a sample. */
const SAMPLE_KEYS = 64;

function expiryFields(state: StateReader, db: number): string {
  const index = state.index<ScanIndex>(keyspaceOf(db));
  const leftMs = index
    .page(0, SAMPLE_KEYS)
    .keys.map((key) => (state.get(keyspaceOf(db), key)?.deadline ?? 0) - state.time)
    .filter((ms) => ms > 0);
  const averageMs = leftMs.reduce((sum, ms) => sum + ms / leftMs.length, 0);
  return `expires=${index.expiring},avg_ttl=${Math.round(averageMs)}`;
}

const keyspace: Section = (session) => {
  const { state } = session.server.replica;
  const rows: [string, string][] = [];
  databasesFrom(session).forEach((db, i) => {
    const keys = state.size(keyspaceOf(db));
    if (keys > 0) rows.push([`db${i}`, `keys=${keys},${expiryFields(state, db)}`]);
  });
  return rows;
};

const sections: readonly (readonly [title: string, fields: Section])[] = [
  ['Server', serverSection],
  ['Clients', clients],
  ['Memory', memory],
  ['Persistence', persistence],
  ['Stats', statistics],
  ['Replication', replication],
  ['CPU', processor],
  ['Lock', locks],
  ['Raft', raft],
  ['Commandstats', commands],
  ['Errorstats', errors],
  ['Latencystats', latencies],
  ['Cluster', ({ mode }) => [['cluster_enabled', mode === 'cluster' ? 1 : 0]]],
  ['Keyspace', keyspace],
  ['Sentinel', sentinel],
];

/** Sections with one line per command. */
const LONG = new Set(['commandstats', 'latencystats']);

/** The other sections count what all tenants do. */
const FOR_TENANTS = new Set([
  'Server',
  'Clients',
  'Memory',
  'Persistence',
  'Replication',
  'Cluster',
]);

/** INFO [section …]: `all` and `everything` mean all of them, `default` all but the long ones. */
export function info(session: ClientSession, argv: readonly ByteString[]): Reply {
  const wanted = new Set(argv.slice(1).map((word) => word.toLowerCase()));
  const all = wanted.has('all') || wanted.has('everything');
  const usual = wanted.size === 0 || wanted.has('default');
  const isShown = (name: string) => all || wanted.has(name) || (usual && !LONG.has(name));
  const isOwn = (title: string) => title === 'Keyspace' && session.tenant?.database !== undefined;
  const texts = sections
    .filter(([title]) => session.tenant === undefined || FOR_TENANTS.has(title) || isOwn(title))
    .filter(([title]) => title !== 'Sentinel' || session.mode === 'sentinel')
    .filter(([title]) => isShown(title.toLowerCase()))
    .map(([title, fields]) => {
      const lines = fields(session).map(([name, value]) => `${name}:${value}\r\n`);
      return `# ${title}\r\n${lines.join('')}`;
    });
  return { kind: 'verbatim', format: 'txt', text: texts.join('\r\n') };
}
