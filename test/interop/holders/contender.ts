/** The time limit of one request, and of one wait for the lock. */
export const LIMIT_MS = 400;
/** Longer than any run, so no holder outlives its lease. ZooKeeper's servers shorten it. */
export const LEASE_MS = 3 * 3_600_000;

export type Protocol = 'etcd' | 'zookeeper' | 'redis' | 'sentinel' | 'consul';

/**
 * One program, with its own client and its own lease or owner. A call is one attempt with the
 * library's default retries. It rejects if it fails, or if the lock stays taken.
 */
export interface Contender {
  acquire(name: string): Promise<unknown>;
  /** Succeeds also if an earlier attempt has already released the lock. */
  release(name: string): Promise<unknown>;
}

/** Connects a contender to a cluster, given `host:port` of each node. */
export type Open = (addresses: readonly string[]) => Promise<Contender>;
