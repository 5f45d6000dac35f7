/** The time limit of one request, and of one wait for the lock. */
export const LIMIT_MS = 400;
/** For libraries that time out without a sign on the wire. It is Redisson's default. */
export const SILENT_LIMIT_MS = 3000;
/** Longer than any run, so no holder outlives its lease. ZooKeeper's servers shorten it. */
export const LEASE_MS = 3 * 3_600_000;

/** The time limits of the Redis libraries, by what a node sees when one is reached. */
export interface RedisLimits {
  /** Redisson, Lettuce and ioredis give no sign. */
  readonly silentMs: number;
  /** redis-py closes its connection. */
  readonly closingMs: number;
}

export type Protocol = 'etcd' | 'zookeeper' | 'redis' | 'consul';

/**
 * One program, with its own client and its own lease or owner. A call is one attempt with the
 * library's default retries. It rejects if it fails, or if the lock stays taken.
 */
export interface Contender {
  acquire(name: string): Promise<unknown>;
  /** Succeeds also if an earlier attempt has already released the lock. */
  release(name: string): Promise<unknown>;
  /** Sends a long pipeline with the release at its end, and gives up after the time limit. */
  abandon?(name: string): Promise<unknown>;
  /** Waits until the lock's pipelines have ended. Rejects with `hole` if one has skipped a command. */
  settle?(name: string): Promise<unknown>;
}

/** Connects a contender to a cluster, given `host:port`. Several Redis addresses are Sentinels. */
export type Open = (addresses: readonly string[]) => Promise<Contender>;
