import { FEATURE_LEVEL, FEATURE_LEVEL_FLOOR, LIMITS } from '@lockstep/model';
import type { Value } from './option-value.ts';

/** One setting of `serve`. Flags, `LOCKSTEP_*` variables, YAML keys and help come from it. */
export interface Option {
  /** Flag without dashes; also the YAML key. */
  readonly name: string;
  readonly type: Value;
  readonly default: string;
  /** Member settings may differ between members. Cluster settings apply at bootstrap. */
  readonly scope: 'member' | 'cluster';
  readonly doc: string;
}

/** Half of a peer frame, which may carry other entries too. */
const REQUEST_BYTES_MAX = 32 * 1024 * 1024;

/** With the revision floor added, a larger bump would give tokens that Lua prints rounded. */
export const BUMP_MAX: number = 9 * 10 ** 13;

const closable: Value = { kind: 'address', closable: true };

const file = <N extends string>(name: N, doc: string) =>
  ({ name, type: { kind: 'file' }, default: '', scope: 'member', doc }) as const;
/** The certificate name that `lockstep init` puts in `metrics-names`. */
export const COLLECTOR = 'prometheus';

const list = <N extends string>(name: N, doc: string) =>
  ({ name, type: { kind: 'list' }, default: '', scope: 'member', doc }) as const;

const flag = <N extends string>(name: N, doc: string) =>
  ({ name, type: { kind: 'switch' }, default: 'false', scope: 'member', doc }) as const;

const version = <N extends string>(name: N, otherwise: string, doc: string) => {
  const aliases = { 'tlsv1.2': 'TLS1.2', 'tlsv1.3': 'TLS1.3', '1.2': 'TLS1.2', '1.3': 'TLS1.3' };
  const type = {
    kind: 'choice',
    choices: ['TLS1.2', 'TLS1.3'],
    aliases: { ...aliases, '': otherwise },
  } as const;
  return { name, type, default: otherwise, scope: 'member', doc } as const;
};

/** Certificates; named as in etcd. */
const SECURITY = [
  flag('tls-only', 'Use TLS on every port, and refuse to open a plain one.'),
  file('cert-file', 'Server certificate (PEM). Enables TLS on the etcd and Consul ports.'),
  file('key-file', 'Private key of --cert-file (PEM).'),
  file('trusted-ca-file', 'CA for client certificates (PEM). TLS clients must then present one.'),
  flag(
    'client-cert-auth',
    'Use the common name of a client certificate as the etcd user. Requires --trusted-ca-file.',
  ),
  file('client-crl-file', 'Revocation list for client certificates (PEM or DER).'),
  list(
    'client-cert-allowed-hostname',
    'Accept only client certificates for one of these host names.',
  ),
  file(
    'peer-cert-file',
    'Certificate for peer connections (PEM). Set it on all members or on none.',
  ),
  file('peer-key-file', 'Private key of --peer-cert-file (PEM).'),
  file(
    'peer-client-cert-file',
    'Certificate for outgoing peer connections (PEM). Defaults to --peer-cert-file.',
  ),
  file('peer-client-key-file', 'Private key of --peer-client-cert-file (PEM).'),
  file('peer-trusted-ca-file', 'CA for peer certificates (PEM).'),
  flag(
    'peer-client-cert-auth',
    'Require a certificate from peers. Always on with --peer-cert-file.',
  ),
  file('peer-crl-file', 'Revocation list for peer certificates (PEM or DER).'),
  list('peer-cert-allowed-cn', 'Accept only peer certificates with one of these common names.'),
  list('peer-cert-allowed-hostname', 'Accept only peer certificates for one of these host names.'),
  list('cipher-suites', 'Allowed TLS 1.2 cipher suites, named as in etcd.'),
  version('tls-min-version', 'TLS1.2', 'Lowest TLS version to accept.'),
  version('tls-max-version', 'TLS1.3', 'Highest TLS version to accept.'),
] as const;

const DAY_MS = 86_400_000;

const BACKUP = [
  {
    name: 'backup-to',
    type: { kind: 'text' },
    default: '',
    scope: 'member',
    doc: 'Back up continuously to s3://BUCKET/PREFIX, or to a directory that all members share.',
  },
  list('backup-encrypt-to', 'Public keys (age1…) to which the backup is encrypted.'),
  {
    name: 'backup-snapshot-interval',
    type: { kind: 'duration', min: 1000, max: 365 * DAY_MS },
    default: '1h',
    scope: 'member',
    doc: 'Time between snapshots in the backup. A restore replays at most this much log.',
  },
  {
    name: 'backup-retention',
    type: { kind: 'duration', min: 60_000, max: 36_500 * DAY_MS },
    default: '7d',
    scope: 'member',
    doc: 'How far back a restore can go. Older parts of the backup are deleted.',
  },
] as const;

/** The protocols that have a `--listen-NAME` and an `--advertise-NAME` flag. */
export const PROTOCOLS = ['etcd', 'zookeeper', 'redis', 'consul'] as const;

/** The client ports that open without a setting. */
export const DEFAULT_CLIENT_PORTS = ['etcd', 'zookeeper', 'redis'] as const;

const ADVERTISED = ['peer', ...PROTOCOLS, 'admin', 'redis-sentinel', 'redis-cluster'] as const;

export const OPTIONS = [
  {
    name: 'name',
    type: { kind: 'name' },
    default: 'n1',
    scope: 'member',
    doc: 'Name of this member, unique in the cluster.',
  },
  {
    name: 'data-dir',
    type: { kind: 'path' },
    default: './lockstep-data',
    scope: 'member',
    doc: 'Directory for the log and the checkpoints. Each member needs its own.',
  },
  {
    name: 'initial-cluster',
    type: { kind: 'cluster' },
    default: '',
    scope: 'cluster',
    doc: 'Initial members and their peer addresses. Empty starts a single-member cluster.',
  },
  {
    name: 'discovery-srv',
    type: { kind: 'text' },
    default: '',
    scope: 'cluster',
    doc: "Domain whose SRV records list the initial members, as for etcd's DNS discovery.",
  },
  {
    name: 'discovery-srv-name',
    type: { kind: 'text' },
    default: '',
    scope: 'cluster',
    doc: 'Suffix of the service name in those records, for several clusters in one domain.',
  },
  {
    name: 'initial-cluster-state',
    type: { kind: 'choice', choices: ['new', 'existing'] },
    default: 'new',
    scope: 'member',
    doc: 'Bootstrap a new cluster, or join an existing one after `lockstep member add`.',
  },
  flag(
    'manual-bootstrap',
    'With an empty data directory, wait for `lockstep bootstrap` instead of forming a cluster.',
  ),
  flag(
    'count-from-one',
    'For tests: a new cluster starts at revision 1, so tokens repeat after its data is lost.',
  ),
  flag('initial-auth', 'Run `lockstep auth enable`, unless it was ever enabled or disabled.'),
  {
    name: 'initial-cluster-token',
    type: { kind: 'name' },
    default: 'lockstep-cluster',
    scope: 'cluster',
    doc: 'Distinguishes clusters that have the same initial members.',
  },
  {
    name: 'listen-peer',
    type: { kind: 'address', several: true },
    default: '127.0.0.1:2380',
    scope: 'member',
    doc: 'Addresses for connections from other members, separated by commas.',
  },
  {
    name: 'listen-etcd',
    type: { kind: 'address', closable: true, several: true, sockets: true },
    default: '127.0.0.1:2379',
    scope: 'member',
    doc: 'Addresses for etcd v3 gRPC, the JSON gateway, /health and /metrics, separated by commas.',
  },
  {
    name: 'listen-zookeeper',
    type: closable,
    default: '127.0.0.1:2181',
    scope: 'member',
    doc: 'Address for ZooKeeper clients and four-letter words.',
  },
  {
    name: 'listen-redis',
    type: closable,
    default: '127.0.0.1:6379',
    scope: 'member',
    doc: 'Address for Redis clients (RESP2 and RESP3).',
  },
  {
    name: 'default-host',
    type: { kind: 'choice', choices: ['127.0.0.1', '0.0.0.0', '::'] },
    default: '127.0.0.1',
    scope: 'member',
    doc:
      'Host of the etcd, ZooKeeper and Redis ports that no setting names. ' +
      'They refuse clients once another protocol has a login.',
  },
  {
    name: 'listen-zookeeper-tls',
    type: closable,
    default: 'none',
    scope: 'member',
    doc: 'Address for ZooKeeper clients over TLS. Requires --cert-file.',
  },
  {
    name: 'zookeeper-client-auth',
    type: { kind: 'choice', choices: ['need', 'want', 'none'] },
    default: 'need',
    scope: 'member',
    doc: 'With --trusted-ca-file: whether ZooKeeper clients over TLS must present a certificate.',
  },
  {
    name: 'listen-redis-tls',
    type: closable,
    default: 'none',
    scope: 'member',
    doc: 'Address for Redis clients over TLS. Requires --cert-file.',
  },
  {
    name: 'listen-redis-sentinel',
    type: closable,
    default: 'none',
    scope: 'member',
    doc: 'Address for Redis clients in Sentinel mode.',
  },
  {
    name: 'redis-sentinel-name',
    type: { kind: 'name' },
    default: 'mymaster',
    scope: 'member',
    doc: 'Master name that Sentinel clients ask for.',
  },
  flag(
    'redis-sentinel-no-auth',
    'Let the Sentinel port name the master without a password. Data still needs one.',
  ),
  {
    name: 'listen-redis-cluster',
    type: closable,
    default: 'none',
    scope: 'member',
    doc: 'Address for Redis clients in Cluster mode.',
  },
  {
    name: 'listen-redis-redlock',
    type: { kind: 'address', closable: true, several: true },
    default: 'none',
    scope: 'member',
    doc: 'One address for each Redlock instance, in the same order on every member.',
  },
  {
    name: 'listen-consul',
    type: closable,
    default: 'none',
    scope: 'member',
    doc: "Address for Consul's keys, sessions, locks and TTL checks. Clients expect port 8500.",
  },
  {
    name: 'consul-datacenter',
    type: { kind: 'name' },
    default: 'dc1',
    scope: 'member',
    doc: 'Datacenter name that the Consul port reports and accepts.',
  },
  {
    name: 'listen-admin',
    type: closable,
    default: '127.0.0.1:7070',
    scope: 'member',
    doc: 'Address for the admin HTTP API, probes and metrics. Prefix it with https:// for TLS.',
  },
  flag(
    'open-admin',
    'Let any client read all data on the admin port, while no protocol has a login or ACLs.',
  ),
  {
    name: 'listen-metrics',
    type: { kind: 'address', closable: true, several: true, sockets: true },
    default: 'none',
    scope: 'member',
    doc: "Extra addresses that serve only etcd's /metrics, /health, /livez and /readyz.",
  },
  {
    name: 'metrics',
    type: { kind: 'choice', choices: ['basic', 'extensive'] },
    default: 'basic',
    scope: 'member',
    doc:
      "Detail of the etcd port's /metrics. extensive adds duration " +
      'histograms for each gRPC method.',
  },
  {
    name: 'etcd-grpc',
    type: { kind: 'choice', choices: ['builtin', 'grpc-js'] },
    default: 'builtin',
    scope: 'member',
    doc: 'gRPC server of the etcd port: the faster built-in one, or @grpc/grpc-js.',
  },
  {
    name: 'cors',
    type: { kind: 'list' },
    default: '',
    scope: 'member',
    doc: 'Origins of web pages that may use the etcd and Consul ports. * allows all.',
  },
  {
    name: 'host-whitelist',
    type: { kind: 'list' },
    default: '',
    scope: 'member',
    doc:
      'Host names that the etcd and Consul ports accept over plain HTTP, besides IP addresses ' +
      'and localhost. * allows all. That is the default, except for Consul on loopback.',
  },
  ...ADVERTISED.map((protocol) => ({
    name: `advertise-${protocol}` as const,
    type: {
      kind: 'address',
      optional: true,
      several: true,
      sockets: protocol === 'etcd',
    } as const,
    default: '',
    scope: 'member' as const,
    doc: `Address to publish for the ${protocol} port. Defaults to --listen-${protocol}.`,
  })),
  {
    name: 'heartbeat-interval',
    type: { kind: 'duration', min: 10, max: 10_000 },
    default: '100ms',
    scope: 'cluster',
    doc: "Time between the leader's heartbeats.",
  },
  {
    name: 'election-timeout',
    type: { kind: 'duration', min: 100, max: 60_000 },
    default: '1s',
    scope: 'cluster',
    doc:
      'Time without a heartbeat before followers start an election. ' +
      'At least 5 heartbeat intervals.',
  },
  {
    name: 'max-feature-level',
    type: { kind: 'integer', min: 0, max: FEATURE_LEVEL },
    default: '0',
    scope: 'member',
    doc:
      'Hold the cluster at this feature level until `lockstep upgrade finalize`, so that members ' +
      `can roll back. It must be at least ${FEATURE_LEVEL_FLOOR}, or 0 for no limit.`,
  },
  {
    name: 'request-timeout',
    type: { kind: 'duration', min: 100, max: 600_000 },
    default: '7s',
    scope: 'member',
    doc: 'Time after which a request fails if it has no result.',
  },
  {
    name: 'max-request-bytes',
    type: { kind: 'integer', min: 1024, max: REQUEST_BYTES_MAX, unit: 'bytes' },
    default: String(LIMITS.commandBytesMaxEtcd),
    scope: 'member',
    doc: 'Maximum size of an etcd request.',
  },
  {
    name: 'max-txn-ops',
    type: { kind: 'integer', min: 1, max: 100_000 },
    default: '128',
    scope: 'member',
    doc: 'Maximum number of operations in an etcd transaction.',
  },
  {
    name: 'redis-max-clients',
    type: { kind: 'integer', min: 1, max: 10_000_000 },
    default: '10000',
    scope: 'member',
    doc: 'Maximum number of Redis connections to this member, like maxclients in Redis.',
  },
  {
    name: 'watch-progress-notify-interval',
    type: { kind: 'duration', min: 100, max: 86_400_000, nanoseconds: true },
    default: '10m',
    scope: 'member',
    doc: 'Interval of progress notifications on idle etcd watches that request them.',
  },
  {
    name: 'quota-backend-bytes',
    type: { kind: 'integer', min: -1, max: Number.MAX_SAFE_INTEGER, unit: 'bytes' },
    default: '0',
    scope: 'cluster',
    doc:
      'Data size of all protocols above which writes that add data are ' +
      'refused. 0 means 2 GiB, -1 no limit.',
  },
  {
    name: 'memory-limit-bytes',
    type: { kind: 'integer', min: -1, max: Number.MAX_SAFE_INTEGER, unit: 'bytes' },
    default: '0',
    scope: 'member',
    doc:
      'Memory for data. The lowest limit among the voters applies. 0 ' +
      'means up to 40 % of the heap, -1 no limit.',
  },
  {
    name: 'history-retention',
    type: { kind: 'duration', min: 60_000, max: 3650 * DAY_MS },
    default: '7d',
    scope: 'member',
    doc: 'How long this member keeps the history of locks.',
  },
  {
    name: 'history-max-bytes',
    type: { kind: 'integer', min: 0, max: 4 * 2 ** 30, unit: 'bytes' },
    default: '1073741824',
    scope: 'member',
    doc: 'Maximum disk space for the history of locks. 0 keeps 8 MiB in memory instead.',
  },
  {
    name: 'auto-compaction-mode',
    type: { kind: 'choice', choices: ['periodic', 'revision'] },
    default: 'periodic',
    scope: 'cluster',
    doc: 'Keep the history of etcd keys by age (periodic) or by count (revision).',
  },
  {
    name: 'auto-compaction-retention',
    type: { kind: 'text' },
    default: '0',
    scope: 'cluster',
    doc:
      'History to keep: an age such as 12h (a bare number is hours), or a number of ' +
      'revisions. 0 keeps the last 1,000,000 revisions.',
  },
  ...SECURITY,
  {
    name: 'redis-password',
    type: { kind: 'text' },
    default: '',
    scope: 'member',
    doc:
      'Password of the default Redis user. Other local users can read ' +
      'flags, so prefer --redis-password-file.',
  },
  file(
    'redis-password-file',
    'File with the password of the default Redis user. Reloaded when it changes.',
  ),
  {
    name: 'redis-protected-mode',
    type: { kind: 'choice', choices: ['yes', 'no'], aliases: { true: 'yes', false: 'no' } },
    default: 'yes',
    scope: 'member',
    doc: 'As in Redis: without a password or client certificate, serve only this machine.',
  },
  list(
    'zookeeper-words',
    "Further four-letter words that the ZooKeeper port answers, such as stat. '*' is all.",
  ),
  file('zookeeper-jaas-file', "JAAS file with ZooKeeper's SASL users. Reloaded when it changes."),
  file(
    'consul-token-file',
    'File with the token that Consul clients must send. Reloaded when it changes.',
  ),
  file(
    'admin-token-file',
    'File with the admin token, reloaded when it changes. Or set LOCKSTEP_ADMIN_TOKEN.',
  ),
  file('admin-ca-file', 'CA that issues admin certificates (PEM). Other clients are not admins.'),
  list('admin-names', 'Common names of the client certificates that may administer the cluster.'),
  {
    name: 'local-secret-dir',
    type: { kind: 'path', optional: true },
    default: '',
    scope: 'member',
    doc: "Directory for the secret that logs in root and the member's user, if not --data-dir.",
  },
  list('metrics-names', "Common names of the only client certificates that get tenants' metrics."),
  {
    name: 'auth-token',
    type: { kind: 'text' },
    default: 'simple',
    scope: 'member',
    doc:
      'Type of etcd authentication tokens: simple, or ' +
      'jwt,sign-method=RS256,priv-key=FILE,pub-key=FILE,ttl=5m.',
  },
  {
    name: 'auth-token-ttl',
    type: { kind: 'integer', min: 1, max: 31_536_000, unit: 'seconds' },
    default: '300',
    scope: 'member',
    doc: 'Seconds after which an unused simple token expires.',
  },
  {
    name: 'bcrypt-cost',
    type: { kind: 'integer', min: 4, max: 31 },
    default: '10',
    scope: 'member',
    doc: 'bcrypt cost for the passwords of etcd users. Each step doubles the work.',
  },
  ...BACKUP,
  {
    name: 'log-level',
    type: {
      kind: 'choice',
      choices: ['debug', 'info', 'warn', 'error'],
      aliases: { warning: 'warn', panic: 'error', fatal: 'error' },
    },
    default: 'info',
    scope: 'member',
    doc: 'Lowest severity to log.',
  },
  {
    name: 'log-format',
    type: { kind: 'choice', choices: ['text', 'console', 'json'] },
    default: 'text',
    scope: 'member',
    doc: 'Log as text or as JSON lines. console means text.',
  },
] as const satisfies readonly Option[];

/** The `--help` headings, keyed by the first option of each group. */
export const HEADINGS: Readonly<Record<string, string>> = {
  name: 'Member:',
  'listen-peer': "Addresses ('none' closes a client port):",
  'heartbeat-interval': 'Timeouts and limits:',
  'tls-only': 'TLS:',
  'redis-password': 'Authentication:',
  'backup-to': 'Continuous backup:',
  'log-level': 'Logging:',
};

export type OptionName = (typeof OPTIONS)[number]['name'];

/** `listen-etcd` as `LOCKSTEP_LISTEN_ETCD`. */
export function variableOf(name: string): string {
  return `LOCKSTEP_${name.toUpperCase().replaceAll('-', '_')}`;
}
