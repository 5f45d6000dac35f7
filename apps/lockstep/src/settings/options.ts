import { LIMITS } from '@lockstep/model';
import type { Value } from './option-value.ts';

/** One setting of `serve`. Flags, `LOCKSTEP_*` variables, YAML keys and help come from it. */
export interface Option {
  /** Flag without dashes; also the YAML key. */
  readonly name: string;
  readonly type: Value;
  readonly default: string;
  /** Member settings may differ; cluster settings seed the cluster at formation. */
  readonly scope: 'member' | 'cluster';
  readonly doc: string;
}

/** What one entry of the log can carry without holding up the others for long. */
const REQUEST_BYTES_MAX = 16 * 1024 * 1024;

const address: Value = { kind: 'address' };
const closable: Value = { kind: 'address', closable: true };

const file = <N extends string>(name: N, doc: string) =>
  ({ name, type: { kind: 'file' }, default: '', scope: 'member', doc }) as const;
const list = <N extends string>(name: N, doc: string) =>
  ({ name, type: { kind: 'list' }, default: '', scope: 'member', doc }) as const;

const flag = <N extends string>(name: N, doc: string) =>
  ({ name, type: { kind: 'switch' }, default: 'false', scope: 'member', doc }) as const;

const version = <N extends string>(name: N, otherwise: string, doc: string) => {
  const type = { kind: 'choice', choices: ['TLS1.2', 'TLS1.3'] } as const;
  return { name, type, default: otherwise, scope: 'member', doc } as const;
};

/** Certificates; named as in etcd. */
const SECURITY = [
  file('cert-file', 'certificate shown to clients, PEM; with it the etcd port speaks TLS'),
  file('key-file', 'its key, PEM'),
  file('trusted-ca-file', 'who signs the certificates that clients then must show, PEM'),
  flag('client-cert-auth', 'a certificate stands for the user it names; needs --trusted-ca-file'),
  file('client-crl-file', 'client certificates that were revoked, PEM'),
  list('client-cert-allowed-hostname', 'hosts, one of which a client certificate must be for'),
  file('peer-cert-file', 'certificate that members show each other, PEM; for all or none'),
  file('peer-key-file', 'its key, PEM'),
  file('peer-trusted-ca-file', 'who signs the certificates of members, PEM'),
  flag('peer-client-cert-auth', 'members must show a certificate; they do with --peer-cert-file'),
  file('peer-crl-file', 'member certificates that were revoked, PEM'),
  list('peer-cert-allowed-cn', 'common names, one of which a member certificate must have'),
  list('peer-cert-allowed-hostname', 'hosts, one of which a member certificate must be for'),
  list('cipher-suites', 'suites of TLS 1.2 that are spoken, by the names that etcd has for them'),
  version('tls-min-version', 'TLS1.2', 'oldest version of TLS that is spoken'),
  version('tls-max-version', 'TLS1.3', 'newest version of TLS that is spoken'),
] as const;

const ADVERTISED = [
  ...(['peer', 'etcd', 'zookeeper', 'redis', 'admin'] as const),
  ...(['redis-sentinel', 'redis-cluster'] as const),
] as const;

export const OPTIONS = [
  {
    name: 'name',
    type: { kind: 'name' },
    default: 'n1',
    scope: 'member',
    doc: 'name of this member, unique in the cluster',
  },
  {
    name: 'data-dir',
    type: { kind: 'path' },
    default: './lockstep-data',
    scope: 'member',
    doc: 'where log and state are kept; one directory per member',
  },
  {
    name: 'initial-cluster',
    type: { kind: 'cluster' },
    default: '',
    scope: 'cluster',
    doc: 'name=host:port of the peer listener of each first member; empty: this member alone',
  },
  {
    name: 'initial-cluster-state',
    type: { kind: 'choice', choices: ['new', 'existing'] },
    default: 'new',
    scope: 'member',
    doc: 'new forms the cluster; existing joins one, after `lockstep member add`',
  },
  {
    name: 'initial-cluster-token',
    type: { kind: 'name' },
    default: 'lockstep-cluster',
    scope: 'cluster',
    doc: 'keeps clusters with the same members apart',
  },
  {
    name: 'listen-peer',
    type: address,
    default: '127.0.0.1:2380',
    scope: 'member',
    doc: 'member to member',
  },
  {
    name: 'listen-etcd',
    type: { kind: 'address', closable: true, several: true, sockets: true },
    default: '127.0.0.1:2379',
    scope: 'member',
    doc: 'etcd v3 gRPC, JSON gateway, /health and /metrics; several with commas',
  },
  {
    name: 'listen-zookeeper',
    type: closable,
    default: '127.0.0.1:2181',
    scope: 'member',
    doc: "ZooKeeper wire protocol and four-letter words; 'none' closes a door",
  },
  {
    name: 'listen-redis',
    type: closable,
    default: '127.0.0.1:6379',
    scope: 'member',
    doc: 'Redis RESP2 and RESP3',
  },
  {
    name: 'listen-zookeeper-tls',
    type: closable,
    default: 'none',
    scope: 'member',
    doc: 'the same over TLS; needs --cert-file',
  },
  {
    name: 'listen-redis-tls',
    type: closable,
    default: 'none',
    scope: 'member',
    doc: 'the same over TLS; needs --cert-file',
  },
  {
    name: 'listen-redis-sentinel',
    type: closable,
    default: 'none',
    scope: 'member',
    doc: 'for Redis clients configured with Sentinels',
  },
  {
    name: 'redis-sentinel-name',
    type: { kind: 'name' },
    default: 'mymaster',
    scope: 'member',
    doc: 'name of the master that such clients look for',
  },
  {
    name: 'listen-redis-cluster',
    type: closable,
    default: 'none',
    scope: 'member',
    doc: 'for Redis clients configured for Redis Cluster',
  },
  {
    name: 'listen-redis-redlock',
    type: { kind: 'address', closable: true, several: true },
    default: 'none',
    scope: 'member',
    doc: 'for Redlock over several servers: an address for each, everywhere in the same order',
  },
  {
    name: 'listen-admin',
    type: closable,
    default: '127.0.0.1:7070',
    scope: 'member',
    doc: 'HTTP: status, locks, metrics; https:// before the address for TLS',
  },
  flag('open-admin', 'it shows other machines everything, also while clients must log in'),
  {
    name: 'listen-metrics',
    type: { kind: 'address', closable: true, several: true, sockets: true },
    default: 'none',
    scope: 'member',
    doc: "the etcd port's /metrics, /health, /livez and /readyz alone",
  },
  {
    name: 'metrics',
    type: { kind: 'choice', choices: ['basic', 'extensive'] },
    default: 'basic',
    scope: 'member',
    doc: 'extensive: /metrics of the etcd port also tells how long each kind of call takes',
  },
  {
    name: 'etcd-grpc',
    type: { kind: 'choice', choices: ['builtin', 'grpc-js'] },
    default: 'builtin',
    scope: 'member',
    doc: 'gRPC server of the etcd port: the faster built-in one, or @grpc/grpc-js',
  },
  {
    name: 'cors',
    type: { kind: 'list' },
    default: '',
    scope: 'member',
    doc: 'origins of web pages that may send requests to the etcd port; *: any; default: none',
  },
  {
    name: 'host-whitelist',
    type: { kind: 'list' },
    default: '*',
    scope: 'member',
    doc: 'names by which the etcd port may be asked in plain HTTP; *: any',
  },
  ...ADVERTISED.map((door) => ({
    name: `advertise-${door}` as const,
    type: {
      kind: 'address',
      optional: true,
      several: door !== 'peer',
      sockets: door === 'etcd',
    } as const,
    default: '',
    scope: 'member' as const,
    doc: `address that others are told for ${door}; default: the listener's`,
  })),
  {
    name: 'heartbeat-interval',
    type: { kind: 'duration', min: 10, max: 10_000 },
    default: '100ms',
    scope: 'cluster',
    doc: 'how often the leader shows that it lives',
  },
  {
    name: 'election-timeout',
    type: { kind: 'duration', min: 100, max: 60_000 },
    default: '1s',
    scope: 'cluster',
    doc: 'silence after which followers elect a new leader; at least 5 heartbeats',
  },
  {
    name: 'request-timeout',
    type: { kind: 'duration', min: 100, max: 600_000 },
    default: '7s',
    scope: 'member',
    doc: 'how long a request waits for its answer',
  },
  {
    name: 'max-request-bytes',
    type: { kind: 'integer', min: 1024, max: REQUEST_BYTES_MAX },
    default: String(LIMITS.commandBytesMaxEtcd),
    scope: 'member',
    doc: 'largest request of an etcd client',
  },
  {
    name: 'max-txn-ops',
    type: { kind: 'integer', min: 1, max: 10_000 },
    default: '128',
    scope: 'member',
    doc: 'most operations in a transaction of an etcd client',
  },
  {
    name: 'watch-progress-notify-interval',
    type: { kind: 'duration', min: 100, max: 86_400_000 },
    default: '10m',
    scope: 'member',
    doc: 'how often quiet watches of etcd clients hear the revision, if they asked to',
  },
  {
    name: 'quota-backend-bytes',
    type: { kind: 'integer', min: -1, max: Number.MAX_SAFE_INTEGER },
    default: '0',
    scope: 'cluster',
    doc: 'bytes that all doors may keep before only deletes pass; 0: 2 GiB, -1: no limit',
  },
  {
    name: 'memory-limit-bytes',
    type: { kind: 'integer', min: -1, max: Number.MAX_SAFE_INTEGER },
    default: '0',
    scope: 'member',
    doc: 'memory for data; the lowest among the voters applies; 0: 40 % of the heap, -1: no limit',
  },
  {
    name: 'auto-compaction-mode',
    type: { kind: 'choice', choices: ['periodic', 'revision'] },
    default: 'periodic',
    scope: 'cluster',
    doc: 'whether history of etcd keys is kept by age or by number of revisions',
  },
  {
    name: 'auto-compaction-retention',
    type: { kind: 'text' },
    default: '0',
    scope: 'cluster',
    doc: 'how much is kept: 12h or 12 by age, or revisions; 0: the last 1,000,000 revisions',
  },
  ...SECURITY,
  {
    name: 'redis-password',
    type: { kind: 'text' },
    default: '',
    scope: 'member',
    doc: 'what AUTH must give on the Redis door; empty: no password',
  },
  {
    name: 'auth-token',
    type: { kind: 'text' },
    default: 'simple',
    scope: 'member',
    doc: 'logins of etcd users: simple, or jwt,sign-method=RS256,priv-key=FILE,pub-key=FILE,ttl=5m',
  },
  {
    name: 'auth-token-ttl',
    type: { kind: 'integer', min: 1, max: 31_536_000 },
    default: '300',
    scope: 'member',
    doc: 'seconds after which a simple token ends that nobody uses',
  },
  {
    name: 'bcrypt-cost',
    type: { kind: 'integer', min: 4, max: 31 },
    default: '10',
    scope: 'member',
    doc: 'work put into hashing passwords of etcd users; one more doubles it',
  },
  {
    name: 'log-level',
    type: { kind: 'choice', choices: ['debug', 'info', 'warn', 'error'] },
    default: 'info',
    scope: 'member',
    doc: 'least severe line that is logged',
  },
  {
    name: 'log-format',
    type: { kind: 'choice', choices: ['text', 'console', 'json'] },
    default: 'text',
    scope: 'member',
    doc: 'text (console is the same) for people, json for collectors',
  },
] as const satisfies readonly Option[];

/** Where a part of the options begins, for `--help`. */
export const HEADINGS: Readonly<Record<string, string>> = {
  name: 'Member:',
  'listen-peer': 'Addresses:',
  'heartbeat-interval': 'Time and limits:',
  'cert-file': 'TLS:',
  'redis-password': 'Logins:',
  'log-level': 'Log:',
};

export type OptionName = (typeof OPTIONS)[number]['name'];

/** `listen-etcd` as `LOCKSTEP_LISTEN_ETCD`. */
export function variableOf(name: string): string {
  return `LOCKSTEP_${name.toUpperCase().replaceAll('-', '_')}`;
}
