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
  /** Counts attachments (ZooKeeper); a command with another epoch is void. */
  readonly epoch: number;
  /** Door's own bytes (password); the machine never looks inside. */
  readonly payload: Uint8Array;
  /** Records hanging on it. */
  readonly keyCount: number;
  /** Member and incarnation that opened or last attached it. A RedisConnection lease ends with
   * that incarnation. */
  readonly origin: MemberId;
  readonly incarnation: Incarnation;
}

/** Somebody queued for keys: LOCK ACQUIRE … BLOCK, BLPOP. Replicated, FIFO per key. */
export interface Waiter {
  /** Replicated counter: queue order. */
  readonly id: number;
  /** Names the `WaiterKind` that serves it. */
  readonly kind: string;
  readonly keyspace: AnyKeyspace;
  readonly keys: readonly ByteString[];
  readonly origin: MemberId;
  readonly incarnation: Incarnation;
  /** Sequence of the command that queued it; how its origin finds the client. */
  readonly request: Sequence;
  /** Cluster time; 0 waits for ever. */
  readonly deadline: ClusterTimeMs;
  /** Queued at (cluster time), for LOCK QUEUE. */
  readonly since: ClusterTimeMs;
  readonly args: Uint8Array;
}

export interface WaiterKind {
  readonly name: string;
  /**
   * True when one waiter that stays queued means that no later one of this kind on the same key
   * can be served (locks): the queue is then not asked further. Default false: all are asked.
   */
  readonly strict?: boolean;
  /**
   * Called at the end of a transaction that changed one of its keys, oldest waiter first. Serves
   * it (writes through `tx`) and returns a result, or returns undefined and it stays queued, or
   * returns `WAITER_CANCELLED` and it leaves the queue with outcome `cancelled`. `changed` has
   * those of its keys, among others.
   */
  serve(tx: Transaction, waiter: Waiter, changed: Pick<ReadonlySet<ByteString>, 'has'>): unknown;
}

/** Returned by `WaiterKind.serve` for a waiter that can never be served any more. */
export const WAITER_CANCELLED: unique symbol = Symbol('waiter cancelled');

/**
 * What is known of a lock beside its record: kept by the lock table under the record's key and
 * token, gone when the record is deleted or gets another token.
 */
export interface LockNote {
  readonly token: Token;
  /** When the present owner got the lock: cluster time and wall stamp. */
  readonly acquiredAt: ClusterTimeMs;
  readonly acquiredWall: WallTimeMs;
  /** Member through which it was taken. */
  readonly origin: MemberId;
  /** Re-entrant acquisitions not yet released; 1 for a plain lock, 0 for one that is closed. */
  readonly holds: number;
  /** Owner's own bytes (META of LOCK ACQUIRE). */
  readonly meta: Uint8Array;
  /** Holders of a shared lock, in the order in which they came; undefined: it is exclusive. */
  readonly sharers?: readonly Sharer[];
  /** Asked for or extended since the grant: a holder may know of it, whoever was told of that. */
  readonly askedAgain?: true;
  /** Present once a second connection has asked for or extended the lock: the lifetimes promised
   * beside the record's own. Since feature level 3. */
  readonly lifetimes?: readonly Lifetime[];
  /** Of a full shared lock: when the next share lapses and the queue is served again; 0 never.
   * Since feature level 3. */
  readonly wakeAt?: ClusterTimeMs;
}

/** How long a lock was promised: while `lease` lives (0: none) and until `deadline` (0: never). */
export interface Lifetime {
  readonly lease: LeaseHandle;
  readonly deadline: ClusterTimeMs;
}

/** One holder of a shared lock: each has a time of its own. */
export interface Sharer {
  readonly owner: ByteString;
  readonly deadline: ClusterTimeMs;
}

/** One row of `lockstep locks`: a view for people, sorted by name. */
export interface LockRow {
  /** Name of the adapter through which the lock was taken. */
  readonly door: string;
  readonly name: string;
  readonly holder: string;
  readonly token: Token;
  /** Milliseconds of lease or TTL left; undefined when it has none. */
  readonly leaseMsLeft: number | undefined;
  readonly waiters: number;
  /** Its holder was lost, and nobody gets it before the time left is over. */
  readonly closed?: true;
}
