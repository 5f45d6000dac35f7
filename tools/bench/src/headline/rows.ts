export type Protocol = 'etcd' | 'zookeeper' | 'redis' | 'consul';
export type Baseline = Exclude<Protocol, 'consul'> | 'same-cluster';
/** `spread`: each client has one of the members. `all`: each has the addresses of all. */
export type Members = 'leader' | 'follower' | 'spread' | 'all';

/** The workloads of the Go program in clients/, and those of node-clients.js. */
export const PROTOCOL_OF = {
  'etcd-mutex': 'etcd',
  'etcd-own-mutex': 'etcd',
  'zookeeper-lock': 'zookeeper',
  'zookeeper-own-lock': 'zookeeper',
  'zookeeper-pooled-lock': 'zookeeper',
  'redis-lock': 'redis',
  'node-client-lock': 'etcd',
  'node-client-own-lock': 'etcd',
  'node-ioredis-lock': 'redis',
  'node-ioredis-own-lock': 'redis',
} as const satisfies Record<string, Protocol>;
export type Workload = keyof typeof PROTOCOL_OF;

export interface Clients {
  readonly workload: Workload;
  readonly clients: number;
  readonly members: Members;
}

export interface Row extends Clients {
  /** What `--rows` matches. */
  readonly id: string;
  readonly title: string;
  readonly baseline: Baseline;
  /** The baseline's workload, if it does not support the row's. */
  readonly recipe?: Workload;
}

export interface RestartRow {
  readonly id: string;
  readonly title: string;
  readonly protocol: 'etcd' | 'zookeeper';
  readonly noun: string;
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

function contended(id: string, title: string, workload: Workload): Row {
  return { ...many(id, title, workload, 50), title: `${title}, 50 on one lock` };
}

/** `withLock` against `LOCK ACQUIRE` and `LOCK RELEASE` through ioredis. */
function nodeClient(id: string, title: string, locks: 'lock' | 'own-lock', clients: number): Row {
  const names = { id: `client-${id}`, title: `withLock against ioredis, ${title}` };
  const loads = { workload: `node-client-${locks}`, recipe: `node-ioredis-${locks}` } as const;
  return { ...names, ...loads, clients, members: 'leader', baseline: 'same-cluster' };
}

export const ROWS: readonly Row[] = [
  single('etcd-lock', 'etcd Mutex', 'etcd-mutex', 'leader'),
  single('etcd-lock', 'etcd Mutex', 'etcd-mutex', 'follower'),
  {
    ...single('etcd-lock', 'etcd Mutex', 'etcd-mutex', 'all'),
    title: 'etcd Mutex, 1 client with all addresses',
  },
  many('etcd-lock', 'etcd Mutex', 'etcd-own-mutex', 100),
  contended('etcd-lock', 'etcd Mutex', 'etcd-mutex'),
  single('zookeeper-lock', 'ZooKeeper lock', 'zookeeper-lock', 'leader'),
  single('zookeeper-lock', 'ZooKeeper lock', 'zookeeper-lock', 'follower'),
  many('zookeeper-lock', 'ZooKeeper lock', 'zookeeper-own-lock', 100),
  contended('zookeeper-lock', 'ZooKeeper lock', 'zookeeper-lock'),
  {
    ...many('zookeeper-lock-pooled', 'ZooKeeper lock', 'zookeeper-pooled-lock', 50),
    title: 'ZooKeeper lock, 50 on one lock in 30 sessions',
  },
  single('redis-lock', 'Redis lock', 'redis-lock', 'leader'),
  single('redis-lock', 'Redis lock', 'redis-lock', 'follower'),
  many('redis-lock', 'Redis lock', 'redis-lock', 500),
  nodeClient('own-50', '50 callers', 'own-lock', 50),
  nodeClient('shared-50', '50 callers on one lock', 'lock', 50),
  nodeClient('1', '1 caller', 'lock', 1),
];

/** A new cluster against itself when it is warm. */
export const FIRST_SECONDS_ROWS: readonly Row[] = [
  many('first-seconds-redis', 'First 5 s: Redis lock', 'redis-lock', 500),
];

export const RESTART_ROWS: readonly RestartRow[] = [
  { id: 'restart-etcd', title: 'Restart with etcd keys', protocol: 'etcd', noun: 'etcd keys' },
  { id: 'restart-zookeeper', title: 'Restart with znodes', protocol: 'zookeeper', noun: 'znodes' },
];

export function withClients(rows: readonly Row[], clients: number): Row[] {
  return rows.map((row) => ({ ...row, clients, title: `${row.id}, run with ${clients} clients` }));
}

export const ALL_ROWS: readonly (Row | RestartRow)[] = [
  ...ROWS,
  ...FIRST_SECONDS_ROWS,
  ...RESTART_ROWS,
];

export interface PickedRows {
  readonly rows: readonly Row[];
  readonly firstSecondsRows: readonly Row[];
  readonly restartRows: readonly RestartRow[];
}

/** The rows whose id starts with one of the comma-separated prefixes. */
export function pickRows(list: string): PickedRows {
  const prefixes = list.split(',');
  const ids = ALL_ROWS.map(({ id }) => id);
  const unknown = prefixes.find((prefix) => !ids.some((id) => id.startsWith(prefix)));
  if (unknown !== undefined) throw new Error(`--rows: no row starts with '${unknown}'`);
  const isPicked = ({ id }: { id: string }) => prefixes.some((prefix) => id.startsWith(prefix));
  return {
    rows: ROWS.filter(isPicked),
    firstSecondsRows: FIRST_SECONDS_ROWS.filter(isPicked),
    restartRows: RESTART_ROWS.filter(isPicked),
  };
}
