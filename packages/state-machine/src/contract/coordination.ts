import type {
  ByteString,
  ClusterTimeMs,
  Incarnation,
  LeaseHandle,
  LeaseKind,
  MemberId,
  Sequence,
  Token,
  WallTimeMs,
} from '@lockstep/model';
import type { AnyKeyspace } from './record.ts';
import type { Transaction } from './writing.ts';

export interface Lease {
  readonly handle: LeaseHandle;
  readonly kind: LeaseKind;
  /** The protocol's id: etcd int64, ZooKeeper session id; unique within its kind. */
  readonly id: bigint;
  readonly ttlMs: number;
  readonly deadline: ClusterTimeMs;
  /** Increases with each attachment (ZooKeeper). A command with another epoch is void. */
  readonly epoch: number;
  /** The adapter's own bytes, such as a password. The state machine does not interpret them. */
  readonly payload: Uint8Array;
  /** The number of attached records. */
  readonly keyCount: number;
  /** Member and incarnation that opened or last attached it. A RedisConnection lease ends with
   * that incarnation. */
  readonly origin: MemberId;
  readonly incarnation: Incarnation;
  /** The `TenantId` of its owner. 0 or omitted: none. */
  readonly tenant?: number;
}

/** A client queued for keys, as by LOCK ACQUIRE … BLOCK or BLPOP. Replicated, FIFO per key. */
export interface Waiter {
  /** From a replicated counter. It defines the queue order. */
  readonly id: number;
  /** Names the `WaiterKind` that serves it. */
  readonly kind: string;
  readonly keyspace: AnyKeyspace;
  readonly keys: readonly ByteString[];
  readonly origin: MemberId;
  readonly incarnation: Incarnation;
  /** Sequence of the command that queued it. The origin finds the client by it. */
  readonly request: Sequence;
  /** 0 means no deadline. */
  readonly deadline: ClusterTimeMs;
  /** When it was queued, for LOCK QUEUE. */
  readonly since: ClusterTimeMs;
  readonly args: Uint8Array;
}

export interface WaiterKind {
  readonly name: string;
  /**
   * If true, a waiter that stays queued blocks later waiters of this kind on the same key, as for
   * locks. By default, every waiter is tried. Such waiters compete for something, so one whose
   * member is unreachable is passed over.
   */
  readonly strict?: boolean;
  /**
   * Called at the end of a transaction that changed one of the waiter's keys, oldest waiter first.
   * Returns a result after serving the waiter through `tx`, undefined to leave it queued, or
   * `WAITER_CANCELLED` to remove it. `changed` has its changed keys, and may have others.
   */
  serve(tx: Transaction, waiter: Waiter, changed: Pick<ReadonlySet<ByteString>, 'has'>): unknown;
}

/** Returned by `WaiterKind.serve` for a waiter that can no longer be served. */
export const WAITER_CANCELLED: unique symbol = Symbol('waiter cancelled');

/**
 * A lock's metadata, stored by the lock table under the record's key and token. It is removed when
 * the record is deleted or gets a new token.
 */
export interface LockNote {
  readonly token: Token;
  /** When the current holder got the lock. */
  readonly acquiredAt: ClusterTimeMs;
  readonly acquiredWall: WallTimeMs;
  /** Member through which it was taken. */
  readonly origin: MemberId;
  /** Re-entrant acquisitions not yet released; 1 for a plain lock, 0 for one that is closed. */
  readonly holds: number;
  /** Owner's own bytes (META of LOCK ACQUIRE). */
  readonly meta: Uint8Array;
  /** The holders of a shared lock in arrival order; undefined for an exclusive lock. */
  readonly sharers?: readonly Sharer[];
  /** Requested again or extended since the grant, so a client may know that it holds the lock. */
  readonly askedAgain?: true;
  /** The promised lifetimes other than the record's own. Present once a second connection has
   * requested or extended the lock. Since feature level 3. */
  readonly lifetimes?: readonly Lifetime[];
  /** For a full shared lock: when the next share expires and the queue is served again, or 0. Since
   * feature level 3. */
  readonly wakeAt?: ClusterTimeMs;
}

/** How long a lock was promised: while `lease` lives (0: none) and until `deadline` (0: never). */
export interface Lifetime {
  readonly lease: LeaseHandle;
  readonly deadline: ClusterTimeMs;
}

/** One holder of a shared lock. Each holder has its own deadline. */
export interface Sharer {
  readonly owner: ByteString;
  readonly deadline: ClusterTimeMs;
}

/** One row of `lockstep locks`. Rows are sorted by name. */
export interface LockRow {
  /** Name of the adapter through which the lock was taken. */
  readonly door: string;
  readonly name: string;
  readonly holder: string;
  readonly token: Token;
  /** Milliseconds of lease or TTL left; undefined when it has none. */
  readonly leaseMsLeft: number | undefined;
  readonly waiters: number;
  /** The holder was lost, and no client can take the lock for `leaseMsLeft` (a lock-delay). */
  readonly closed?: true;
}
