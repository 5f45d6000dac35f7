export type Protocol = 'etcd' | 'zookeeper' | 'redis' | 'consul';
export type Baseline = Protocol | 'floor';
export type Members = 'leader' | 'follower' | 'spread';

/** The workloads of the Go program in clients/. */
export const PROTOCOL_OF = {
  'etcd-put': 'etcd',
  'etcd-mutex': 'etcd',
  'zookeeper-set': 'zookeeper',
  'zookeeper-create': 'zookeeper',
  'zookeeper-lock': 'zookeeper',
  'redis-set': 'redis',
  'redis-lock': 'redis',
  'lock-acquire': 'redis',
  'consul-put': 'consul',
  'consul-read': 'consul',
  'consul-lock': 'consul',
} as const satisfies Record<string, Protocol>;
export type Workload = keyof typeof PROTOCOL_OF;

export interface Row {
  /** What `--rows` matches. */
  readonly id: string;
  readonly title: string;
  readonly workload: Workload;
  readonly clients: number;
  readonly members: Members;
  readonly baseline: Baseline;
  /** The baseline's workload, if it does not support the row's. */
  readonly recipe?: Workload;
}

function many(id: string, title: string, workload: Workload, clients: number): Row {
  const baseline = PROTOCOL_OF[workload];
  const names = { id: `${id}-${clients}`, title: `${title}, ${clients} clients` };
  return { ...names, workload, clients, members: 'spread', baseline };
}

function single(id: string, title: string, workload: Workload, members: Members): Row {
  const names = { id: `${id}-1-${members}`, title: `${title}, 1 client at the ${members}` };
  return { ...names, workload, clients: 1, members, baseline: PROTOCOL_OF[workload] };
}

function acquire(recipe: Workload, name: string): Row {
  const baseline = PROTOCOL_OF[recipe];
  const title = `LOCK ACQUIRE against ${name}`;
  return { ...many(`acquire-${baseline}`, title, 'lock-acquire', 50), baseline, recipe };
}

/** Creates come last in their group, because their nodes stay in memory. */
export const ROWS: readonly Row[] = [
  single('etcd-lock', 'etcd Mutex', 'etcd-mutex', 'leader'),
  single('etcd-lock', 'etcd Mutex', 'etcd-mutex', 'follower'),
  many('etcd-lock', 'etcd Mutex', 'etcd-mutex', 50),
  acquire('etcd-mutex', 'etcd Mutex'),
  many('etcd-put', 'etcd put', 'etcd-put', 100),
  single('zookeeper-lock', 'ZooKeeper lock', 'zookeeper-lock', 'leader'),
  single('zookeeper-lock', 'ZooKeeper lock', 'zookeeper-lock', 'follower'),
  many('zookeeper-lock', 'ZooKeeper lock', 'zookeeper-lock', 50),
  acquire('zookeeper-lock', 'ZooKeeper lock'),
  many('zookeeper-set', 'ZooKeeper set', 'zookeeper-set', 100),
  many('zookeeper-create', 'ZooKeeper create', 'zookeeper-create', 100),
  single('redis-lock', 'Redis lock', 'redis-lock', 'leader'),
  single('redis-lock', 'Redis lock', 'redis-lock', 'follower'),
  many('redis-lock', 'Redis lock', 'redis-lock', 500),
  { ...single('floor', 'SET against the floor', 'redis-set', 'leader'), baseline: 'floor' },
];

const consulRows = (workload: Workload, title: string): Row[] => [
  single(workload, title, workload, 'leader'),
  single(workload, title, workload, 'follower'),
  many(workload, title, workload, 100),
];

/** The rows of `npm run bench:consul`. */
export const CONSUL_ROWS: readonly Row[] = [
  ...consulRows('consul-put', 'Consul put'),
  ...consulRows('consul-read', 'Consul consistent read'),
  ...consulRows('consul-lock', 'Consul acquire and release'),
];

/** The rows whose id starts with one of the comma-separated prefixes. */
export function pickRows(list: string): Row[] {
  const prefixes = list.split(',');
  const unknown = prefixes.find((prefix) => !ROWS.some(({ id }) => id.startsWith(prefix)));
  if (unknown !== undefined) throw new Error(`--rows: no row starts with '${unknown}'`);
  return ROWS.filter(({ id }) => prefixes.some((prefix) => id.startsWith(prefix)));
}
