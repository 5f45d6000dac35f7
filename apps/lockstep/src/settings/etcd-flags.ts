import { LockstepError } from '@lockstep/model';
import { parseSwitch } from './option-value.ts';
import type { OptionName } from './options.ts';

/** A setting of etcd that has no option of the same name here. */
export type EtcdFlag = { readonly name: string } & (
  | { readonly means: OptionName }
  /** Accepted and ignored. The text says why that is harmless. */
  | { readonly because: string }
  /** Refused, because ignoring it would mislead. The text says what to do instead. */
  | { readonly instead: string }
  /** Its meaning depends on other settings; see `etcd-meanings.ts`. */
  | { readonly isDependent: true }
);

const SIZE = 'the log is truncated and compacted automatically, by size';
const ALWAYS = 'Lockstep always behaves this way';
const LOG = 'the log goes to stdout; see --log-format';
const CHECKED = 'members compare their state hashes continuously';
const V2 = 'the v2 API is not supported';
const ENGINE = 'Lockstep does not use bbolt';
const PINGS = 'clients may ping at any rate, and the server pings after five idle minutes';
const FOUND = 'name the members with --initial-cluster or --discovery-srv';
const GATEWAY = 'the JSON gateway does not connect to the gRPC port';
const SOURCE = "a peer's certificate is never compared with the source address of its connection";
const METRICS = '/metrics reports slow requests';
const TRACES = 'tracing is not supported; --metrics extensive reports call durations';

type Row = { because: string } | { instead: string } | { isDependent: true };

const rows = (names: string, row: Row): EtcdFlag[] =>
  names.split(' ').map((name) => ({ name, ...row }));

/** etcd's prefix for settings that are not yet stable. */
const EARLY = 'experimental-';

/** An existing member ignores these, and a new one refuses them. */
export const DISCOVERY_SERVICE_NAMES: readonly string[] = [
  'discovery',
  'discovery-token',
  'discovery-endpoints',
];

const ETCD_FLAGS: readonly EtcdFlag[] = [
  { name: 'listen-client-urls', means: 'listen-etcd' },
  { name: 'advertise-client-urls', means: 'advertise-etcd' },
  { name: 'listen-peer-urls', means: 'listen-peer' },
  { name: 'initial-advertise-peer-urls', means: 'advertise-peer' },
  { name: 'listen-metrics-urls', means: 'listen-metrics' },
  ...rows('snapshot-count max-snapshots max-wals snapshot-catchup-entries', { because: SIZE }),
  ...rows('pre-vote strict-reconfig-check enable-grpc-gateway', { because: ALWAYS }),
  ...rows('enable-lease-checkpoint enable-lease-checkpoint-persist', { because: ALWAYS }),
  ...rows('logger log-outputs log-package-levels enable-log-rotation', { because: LOG }),
  ...rows('log-rotation-config-json log-output debug', { because: LOG }),
  ...rows('initial-corrupt-check corrupt-check-time compact-hash-check-time', { because: CHECKED }),
  ...rows('compact-hash-check-enabled', { because: CHECKED }),
  ...rows('enable-v2 enable-v2v3 v2-deprecation proxy proxy-failure-wait', { because: V2 }),
  ...rows('proxy-refresh-interval proxy-dial-timeout proxy-write-timeout', { because: V2 }),
  ...rows('proxy-read-timeout', { because: V2 }),
  ...rows('backend-batch-interval backend-batch-limit memory-mlock', { because: ENGINE }),
  ...rows('backend-bbolt-freelist-type bootstrap-defrag-threshold-megabytes', { because: ENGINE }),
  ...rows('txn-mode-write-with-shared-buffer', { because: ENGINE }),
  ...rows('grpc-keepalive-min-time grpc-keepalive-interval', { because: PINGS }),
  ...rows('grpc-keepalive-timeout', { because: PINGS }),
  ...rows('client-cert-file client-key-file', { because: GATEWAY }),
  ...rows('peer-skip-client-san-verification', { because: SOURCE }),
  ...rows('enable-distributed-tracing distributed-tracing-address', { because: TRACES }),
  ...rows('distributed-tracing-service-name distributed-tracing-instance-id', { because: TRACES }),
  ...rows('distributed-tracing-sampling-rate', { because: TRACES }),
  ...rows('warning-apply-duration warning-unary-request-duration', { because: METRICS }),
  ...rows('wal-dir', { because: 'the log is kept in --data-dir' }),
  ...rows('unsafe-no-fsync', { because: 'an acknowledged write is always on disk' }),
  ...rows('initial-election-tick-advance', { because: 'a new member waits one election timeout' }),
  ...rows('max-learners', { because: 'a cluster has one learner at a time' }),
  ...rows('max-concurrent-streams', { because: 'a connection may have 20,000 streams at once' }),
  ...rows('enable-pprof', { because: 'profile Node.js with --inspect instead' }),
  ...rows('socket-reuse-port socket-reuse-address', { because: 'ports are not shared' }),
  ...rows('feature-gates', { because: 'Lockstep has no feature gates' }),
  ...rows('stop-grpc-service-on-defrag', { because: 'defragmentation does not block requests' }),
  ...rows('downgrade-check-time', { because: 'a downgrade changes nothing in Lockstep' }),
  ...rows('raft-read-timeout raft-write-timeout', {
    because: 'members detect dead connections by heartbeats',
  }),
  ...rows('compaction-batch-limit compaction-sleep-interval', {
    because: 'compaction yields to requests automatically',
  }),
  ...rows('self-signed-cert-validity', { because: 'there are no self-signed certificates' }),
  ...rows(DISCOVERY_SERVICE_NAMES.join(' '), { isDependent: true }),
  // These have no effect without one of the discovery flags above.
  ...rows('discovery-fallback discovery-proxy discovery-user', {
    because: FOUND,
  }),
  ...rows('discovery-password discovery-cacert discovery-cert discovery-key', { because: FOUND }),
  ...rows('discovery-insecure-transport discovery-insecure-skip-tls-verify', { because: FOUND }),
  ...rows('discovery-dial-timeout discovery-request-timeout', { because: FOUND }),
  ...rows('discovery-keepalive-time discovery-keepalive-timeout', { because: FOUND }),
  ...rows('force-new-cluster', { instead: 'use `lockstep recover`' }),
  ...rows('auto-tls peer-auto-tls listen-client-http-urls', { isDependent: true }),
];

/** The names of etcd 3.4 to 3.7 for settings that have another name here, or none. */
export const ETCD_NAMES: readonly string[] = [
  `${EARLY}watch-progress-notify-interval`,
  ...ETCD_FLAGS.flatMap(({ name }) => [name, EARLY + name]),
];

/** Keys that etcd 3.3 had, and that later releases ignore in a file. */
export const RETIRED_KEYS = ['ca-file', 'peer-ca-file'] as const;

export const etcdVariableOf = (name: string): string =>
  `ETCD_${name.toUpperCase().replaceAll('-', '_')}`;

const BY_NAME = new Map(ETCD_FLAGS.map((flag) => [flag.name, flag]));

/**
 * Lockstep's name for a setting. Returns undefined if it has no effect, and passes the reason to
 * `say`. Throws INVALID_OPTION for a setting that must not be ignored.
 */
export function ownName(
  name: string,
  text: string,
  origin: string,
  say: (text: string) => void,
): string | undefined {
  const settled = name.startsWith(EARLY) ? name.slice(EARLY.length) : name;
  const flag = BY_NAME.get(settled);
  if (flag === undefined) return settled;
  // Templates write this key also when there are no such URLs.
  if (settled === 'listen-metrics-urls' && text === '') return undefined;
  if ('means' in flag) return flag.means;
  // An empty or disabled setting needs no warning.
  if (text === '' || parseSwitch(text) === false) return undefined;
  if ('isDependent' in flag) return settled;
  if ('instead' in flag) throw new LockstepError('INVALID_OPTION', origin, text, flag.instead);
  say(`${origin} has no effect: ${flag.because}`);
  return undefined;
}
