import { clientEnvironment } from '../../../support/processes.ts';

export const PROTOCOLS = ['etcd', 'ZooKeeper', 'Redis', 'Consul'] as const;
export type Protocol = (typeof PROTOCOLS)[number];

/** The test's own contenders. ZooKeeper has two, because its libraries name and sort nodes differently. */
export const OPPONENTS = {
  etcd: 'etcd',
  kazoo: 'ZooKeeper',
  Curator: 'ZooKeeper',
  Redis: 'Redis',
  Consul: 'Consul',
} as const satisfies Record<string, Protocol>;
export type Opponent = keyof typeof OPPONENTS;

/** The TTL of a lock that its library renews by itself. A cell waits for one renewal. */
export const SESSION_MS = 30_000;
/** The TTL of a lock that the test renews. A waiter that sleeps it out counts as hanging. */
export const LEASE_MS = 180_000;
/** The pause in a loop around a call that tries only once. */
export const POLL_MS = 200;

export interface Hold {
  /** Given by a client that knows its token. */
  readonly token?: number;
  /** Missing if the library renews by itself. */
  renew?(): Promise<unknown>;
  release(): Promise<unknown>;
}

/** Waits for the lock without a limit. Rejects with the library's error. */
export type Acquire = (name: string) => Promise<Hold>;

/** What the libraries of one run share. */
export interface Stage {
  readonly addresses: Readonly<Record<Protocol, string>>;
  /** The secret of the tenant `pay`, for the libraries of etcd and Consul that can log in. */
  readonly secret?: string;
  /** Ends all processes, connections and loops. */
  readonly signal: AbortSignal;
}

/** The variables in which drivers and commands find the stage. */
export function environmentOf({ addresses, secret }: Stage): NodeJS.ProcessEnv {
  const { etcd, ZooKeeper, Redis, Consul } = addresses;
  const ports = { ETCD: etcd, ZOOKEEPER: ZooKeeper, REDIS: Redis, CONSUL: Consul };
  const times = { SESSION_MS: `${SESSION_MS}`, LEASE_MS: `${LEASE_MS}`, POLL_MS: `${POLL_MS}` };
  const login = secret && { ETCDCTL_USER: `pay:${secret}`, CONSUL_HTTP_TOKEN: secret };
  return { ...clientEnvironment(Consul), ...ports, ...times, ...login };
}

/** Two contenders hold one lock in turn. */
export async function takeTurns(acquire: Acquire, name: string): Promise<void> {
  const first = await acquire(name);
  await first.renew?.();
  const second = acquire(name);
  await first.release();
  await (await second).release();
}

/** Makes one value for each stage, on first use. */
export function shared<T>(make: (stage: Stage) => T): (stage: Stage) => T {
  const made = new WeakMap<Stage, T>();
  return (stage) => {
    if (!made.has(stage)) made.set(stage, make(stage));
    return made.get(stage)!;
  };
}
