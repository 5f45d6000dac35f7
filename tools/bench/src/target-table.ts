/** For each scenario file: the figures that it reports, and the value that each must stay below. */
export const TARGETS: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  'test/chaos/drain.test.ts': {
    'leader stopped: longest gap in commits, ms': 300,
    'leader killed: longest gap in commits, ms': 2000,
  },
  'test/chaos/leader-kill.test.ts': {
    'leader killed: until all protocols serve, ms': 2000,
  },
  'test/chaos/slow-links.test.ts': {
    'slow link: share of the allowed time': 1,
  },
  'test/system/vanished-client.test.ts': {
    'vanished client: until its locks are free, s': 60,
  },
  'test/interop/bridge/matrix/other-rows.test.ts': {
    'bridged lock: take-over beyond one poll, ms': 1000,
  },
  'test/interop/clients/faults.test.ts': {
    'silent follower: the first lock, ms': 5000,
    'silent follower: a later lock, ms': 1500,
    'cluster returns: until all clients work, ms': 5000,
  },
  'test/interop/etcd/depth.test.ts': {
    'etcd lock: hand-over, in commits': 2,
    'etcd watch: p99 of delivery, ms': 100,
    'etcd leases kept alive: cores': 0.5,
  },
  'test/memory/locks.test.ts': {
    'a million locks expire: delay of the last, ms': 5000,
    'a million locks expire: longest stall, ms': 50,
  },
  'test/memory/zookeeper-scale.test.ts': {
    'ZooKeeper sessions kept alive: cores': 0.5,
    'ZooKeeper watch: CPU for an event, ms': 1,
    'ZooKeeper children listed: longest stall, ms': 50,
    'a million ZooKeeper nodes: restart, s': 60,
  },
  'test/memory/noise.test.ts': {
    'Redis load beside etcd: writes short of the rate, %': 1,
    'Redis load beside etcd: watch progress, ms': 300,
  },
  'packages/adapter-redis/test/functions.test.ts': {
    'library with a long error, ms': 20000,
  },
  'packages/adapter-redis/test/pure.test.ts': {
    'long text as a Redis argument, ms': 15000,
  },
  'packages/adapter-zookeeper/test/quotas.test.ts': {
    'long text as a ZooKeeper quota, ms': 15000,
  },
  'packages/lua/test/budget.test.ts': {
    'endless script stopped, ms': 10000,
  },
};

/** These leave the processor idle for minutes, so they run beside the other files. */
export const WAITING: readonly string[] = [
  'test/chaos/slow-links.test.ts',
  'test/system/vanished-client.test.ts',
];
