/** The protocol of an operation. Each protocol has its own keyspace. */
export type Protocol = 'etcd' | 'zookeeper' | 'redis' | 'consul';

/**
 * `ok`: answered, took effect. `fail`: refused for certain, no effect. `unknown`: the answer never
 * came; it may have taken effect at any time after `call`, or not at all.
 */
export type Outcome = 'ok' | 'fail' | 'unknown';

/** A key's value, or null if it is absent. Written values are unique, except those of counters. */
export type Value = string | number | null;

interface Base {
  /** The client's name. A client has one operation in flight at a time. */
  readonly client: string;
  readonly door: Protocol;
  /** The name of the key, lock, lease or stream within its protocol. */
  readonly key: string;
  /** When the request was handed to the socket, in ns of a monotonic clock. */
  readonly call: number;
  /** When the answer was read, or the client gave up. */
  readonly return: number;
  readonly outcome: Outcome;
  /** The error from which the client concluded `fail` or `unknown`. Only reports use it. */
  readonly error?: string;
  /**
   * For a write: its revision. For a read: the revision of the state that was read, if the protocol
   * reports it (etcd's header, ZooKeeper's reply zxid).
   */
  readonly revision?: number;
}

/** A read. `mod` is the revision of the write that the read found. */
export interface Read extends Base {
  readonly op: 'read';
  readonly result?: Value;
  readonly mod?: number;
  /** Not linearizable and not meant to be: ZooKeeper's local reads, etcd's serializable ones. */
  readonly weak?: boolean;
}

export interface Write extends Base {
  readonly op: 'write';
  readonly value: Value;
  /** The key is deleted when this lease ends. */
  readonly lease?: string;
}

/** Writes `value` if the key holds `expected`, last written at `expectedMod`. */
export interface CompareAndSet extends Base {
  readonly op: 'cas';
  readonly expected: Value;
  readonly expectedMod?: number;
  readonly value: Value;
  /** True when it wrote. */
  readonly result?: boolean;
  /** The value found instead, if the protocol reports it. */
  readonly actual?: Value;
  readonly mod?: number;
}

/** `result` is whether the key existed. */
export interface Delete extends Base {
  readonly op: 'delete';
  readonly result?: boolean;
}

/** Adds a number to a counter; result is the sum. An absent counter is 0. */
export interface Add extends Base {
  readonly op: 'add';
  readonly value: number;
  readonly result?: number;
}

/**
 * Takes a lock, each time for a new owner. `result` is the token, or null if the lock was held. It
 * is true if the client got the lock but never learned the token; that lock is left to expire.
 */
export interface Acquire extends Base {
  readonly op: 'acquire';
  readonly owner: string;
  /** The lease that holds the lock. It can be combined with `ttlMs`. */
  readonly lease?: string;
  readonly ttlMs?: number;
  /** The token dates from joining the queue, not from the grant, as in ZooKeeper's recipe. */
  readonly queued?: boolean;
  readonly result?: number | true | null;
}

/** Sets the remaining time of a lock again; result is whether it was still held. */
export interface Extend extends Base {
  readonly op: 'extend';
  readonly token: number;
  readonly ttlMs: number;
  readonly result?: boolean;
}

export interface Release extends Base {
  readonly op: 'release';
  readonly token: number;
  readonly result?: boolean;
}

/** From `call` to `return`, the client believed that it held the lock. */
export interface Held extends Base {
  readonly op: 'hold';
  /** It held the lock as one of its readers. */
  readonly shared?: boolean;
  readonly token?: number;
}

/** A write to a resource under a lock's token; result is whether the token was accepted. */
export interface GuardedWrite extends Base {
  readonly op: 'guarded';
  readonly lock: string;
  readonly token: number;
  readonly value: Value;
  /** `held`: the lock is now held under exactly this token. `mark`: no higher token was seen. */
  readonly guard: 'held' | 'mark';
  readonly result?: boolean;
}

/** Grants or renews a lease or session. `result` is false if the lease does not exist. */
export interface Renew extends Base {
  readonly op: 'grant' | 'renew';
  readonly ttlMs: number;
  readonly result?: boolean;
}

/** Revokes a lease, which ends its keys and locks at once. */
export interface Revoke extends Base {
  readonly op: 'revoke';
}

/** A client saw that a lease has ended: its key was gone, or a renewal was refused. */
export interface Gone extends Base {
  readonly op: 'gone';
}

/** Opens a stream of events for all keys with `prefix`, starting at revision `from`. */
export interface Watch extends Base {
  readonly op: 'watch';
  readonly prefix: string;
  readonly from: number;
}

/**
 * One event of the stream `key`. `value` is null for a deletion, and absent if the protocol's
 * events carry no value.
 */
export interface WatchEvent extends Base {
  readonly op: 'event';
  readonly subject: string;
  readonly value?: Value;
  readonly revision: number;
}

/** The stream is known to have delivered every event up to `revision`. */
export interface WatchProgress extends Base {
  readonly op: 'progress';
  readonly revision: number;
}

export type Operation =
  | Read
  | Write
  | CompareAndSet
  | Delete
  | Add
  | Acquire
  | Extend
  | Release
  | Held
  | GuardedWrite
  | Renew
  | Revoke
  | Gone
  | Watch
  | WatchEvent
  | WatchProgress;

export type OperationName = Operation['op'];

/** The register or counter that an operation is about. */
export const objectOf = (operation: Operation): string => `${operation.door} ${operation.key}`;
