/** Limits that are equal on all members. Configurable limits are cluster options instead. */
export const LIMITS = {
  /** Largest command by protocol, checked before it is proposed. */
  commandBytesMaxEtcd: 1.5 * 1024 * 1024,
  commandBytesMaxZooKeeper: 1024 * 1024,
  /** From feature level 9 on, the Redis adapter takes more, and sends it in parts. */
  commandBytesMaxRedis: 4 * 1024 * 1024,
  /** Reading from a connection pauses beyond any of these. */
  connectionRequestsInFlightMax: 1000,
  connectionBytesInFlightMax: 1024 * 1024,
  connectionBytesUnsentMax: 1024 * 1024,
  /** A client that is further behind must keep reading, or it is closed. */
  subscriberBytesUnsentMax: 8 * 1024 * 1024,
  /** Unapplied commands of one member. Further ones fail with OVERLOADED. */
  memberCommandsPendingMax: 200_000,
  memberBytesPendingMax: 64 * 1024 * 1024,
  /** An iteration that gathers more than this makes several entries. */
  entryBytesMax: 4 * 1024 * 1024,
  entryCommandsMax: 10_000,
  /** Apply yields between transactions after this long, a Redis connection between requests. */
  applySliceMs: 5,
} as const;
