/**
 * A lease's number in the log and in records, from a replicated counter and never reused. Adapters
 * look it up from their protocol's id. 0 means none.
 */
export type LeaseHandle = number;
export const NO_LEASE: LeaseHandle = 0;

/** Leases are keyed by (kind, id), so each adapter sees only its own kind. */
export const LeaseKind = {
  Member: 1,
  Etcd: 2,
  ZooKeeper: 3,
  /** A Redis connection that holds SESSION locks. */
  RedisConnection: 4,
} as const;
/** One byte, never reused. An extension declares its own kinds, apart from those above. */
export type LeaseKind = number;
