// The files that `.ci/run` and `.ci/all` treat specially. suites.ts fails if one of them does not exist.

const inTest = (...names: string[]): string[] => names.map((name) => `test/${name}.test.ts`);

/** They cost much and rarely break, so `.ci/long costly` runs them instead of `.ci/run`. */
export const COSTLY: readonly string[] = [
  ...['determinism', 'scenarios', 'seeds', 'shrink', 'slow-links'].map(
    (name) => `tools/simulator/test/${name}.test.ts`,
  ),
  'apps/lockstep/test/crash/commands.test.ts',
  ...inTest(
    'chaos/bank',
    'chaos/chaos',
    'chaos/drain',
    'chaos/history/history',
    'chaos/hung-disk',
    'chaos/jump',
    'chaos/lock-queue',
    'chaos/pauses',
    'chaos/rolling-upgrade',
    'chaos/slow-links',
    'interop/advice',
    'interop/bridge/matrix/matrix',
    'interop/console/console',
    'interop/etcd-snapshot',
    'interop/etcd/formats',
    'interop/holders/day/day',
    'interop/holders/holders',
    'interop/install/server',
    'interop/models/raft',
    'interop/models/request',
    'interop/redis-cut-over-report',
    'interop/redis-locks',
    'interop/site',
    'interop/zookeeper',
    'memory/consul-queries',
    'memory/full-heap',
    'memory/growth',
    'system/deploy',
    'system/failed-apply',
    'system/fourth-adapter',
    'system/lock-command',
    'system/membership',
    'system/older-copy',
    'system/recover',
    'system/running-out',
    'system/service',
    'system/stalls',
    'system/tenant-shares/shares',
  ),
];

/** All their tests are for long runs. Take a file off this list when it gets another test. */
export const LONG_ONLY: readonly string[] = inTest(
  'chaos/bridge',
  'chaos/history/gaps',
  'chaos/large-requests',
  'chaos/node/node',
  'interop/backup-damage',
  'interop/consul/balancer',
  'interop/consul/bridge',
  'interop/consul/clients',
  'interop/consul/guide',
  'interop/consul/spring',
  'interop/etcd/coredns',
  'interop/etcd/gateway-clients',
  'interop/etcd/kube-apiserver',
  'interop/etcd/move/clients',
  'interop/etcd/quiet-clients',
  'interop/etcd/robustness/robustness',
  'interop/etcd/unix-socket',
  'interop/failover/answers',
  'interop/fencing-pages/existing-locks',
  'interop/fencing-pages/one-lock',
  'interop/holders/day/redisson-renewal',
  'interop/clients/faults',
  'interop/clients/install',
  'interop/matrix-tenants',
  'interop/neighbours/all-noises',
  'interop/patroni',
  'interop/redis-bullmq',
  'interop/redis-cut-over-sources',
  'interop/redis-growing-scripts',
  'interop/redis-newest',
  'interop/redis-sidekiq',
  'interop/redis-suite',
  'interop/redis-unlock',
  'interop/redis/job-libraries/backlog/backlog',
  'interop/redis/job-libraries/job-libraries',
  'interop/redis/tenant-applications/applications',
  'interop/soak/crowd',
  'interop/zookeeper/charsets',
  'interop/zookeeper/clickhouse',
  'interop/zookeeper/cut-over',
  'interop/zookeeper/ensemble',
  'interop/zookeeper/hbase/hbase',
  'interop/zookeeper/kafka/kafka',
  'interop/zookeeper/kafka/secured',
  'interop/zookeeper/kerberos/clients',
  'interop/zookeeper/recipes-on-the-wire',
  'interop/zookeeper/solr/solr',
  'memory/consul-services',
  'memory/estimate',
  'memory/etcd-keys',
  'memory/locks',
  'memory/noise',
  'memory/zookeeper-scale',
  'system/dismissal',
  'system/object-store',
  'system/prometheus',
);

/** The most costly of `LONG_ONLY`. `.ci/all` runs them only with `--full`. */
export const FULL_SIZE_ONLY: readonly string[] = inTest(
  'chaos/bridge',
  'interop/clients/install',
  'interop/etcd/move/clients',
  'interop/fencing-pages/one-lock',
  'interop/matrix-tenants',
  'interop/zookeeper/hbase/hbase',
  'interop/zookeeper/kafka/secured',
  'interop/zookeeper/solr/solr',
);

/** Besides those of `LONG_ONLY`, the short sizes run the long cases of only these files. */
export const LONG_AT_SHORT_SIZE: readonly string[] = [
  'tools/simulator/test/sharing.test.ts',
  ...inTest('chaos/chaos', 'system/client-faults', 'system/large-requests'),
];

/** These start first. Without an earlier run's durations, Vitest would go by the files' sizes. */
export const LONGEST: readonly string[] = inTest(
  'system/stored-releases/stored-releases',
  'interop/python/package',
  'system/one-holder/one-holder',
  'system/one-holder/pause',
  'system/one-holder/no-rival',
  'interop/clients/scenarios',
  'interop/redis',
);

/** Files and folders that `.ci/run` repeats on the newest Node.js, because it may differ there. */
export const ON_NEWEST_NODE: readonly string[] = [
  // The summary compares its digests.
  'tools/simulator/test/drawn-seeds.test.ts',
  // Sockets, TLS and HTTP/2
  'packages/listener/',
  'packages/transport/',
  'packages/adapter-etcd/test/connection.test.ts',
  'packages/adapter-etcd/test/grpc-calls.test.ts',
  'packages/adapter-etcd/test/grpc-streams.test.ts',
  'packages/client/test/security.test.ts',
  // V8's flags. A member moves to a larger heap in a worker thread on Node.js 20, later by `execve`.
  'apps/lockstep/test/compile-early.test.ts',
  ...inTest('system/four-protocols', 'system/piped-settings', 'system/shutdown', 'system/signals'),
];

/** Their clients have time limits under heavy load, so `.ci/long busy-clients` runs them one at a time. */
export const BUSY: readonly string[] = inTest(
  'interop/neighbours/all-noises',
  'interop/redis-bullmq',
  'interop/redis-growing-scripts',
  'interop/redis/job-libraries/backlog/backlog',
);
