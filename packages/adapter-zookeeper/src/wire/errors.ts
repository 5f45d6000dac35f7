/**
 * Error codes of reply headers (ZooKeeper's KeeperException.Code). A Java client fails hard on a
 * code it has never heard of: those below -121 answer newer requests, or what a setting asks for.
 */
export const ErrorCode = {
  Ok: 0,
  /** Entries of a failed multi behind the one that failed. */
  RuntimeInconsistency: -2,
  Marshalling: -5,
  Unimplemented: -6,
  BadArguments: -8,
  NewConfigNoQuorum: -13,
  ReconfigInProgress: -14,
  ApiError: -100,
  NoNode: -101,
  NoAuth: -102,
  BadVersion: -103,
  NoChildrenForEphemerals: -108,
  NodeExists: -110,
  NotEmpty: -111,
  SessionExpired: -112,
  InvalidAcl: -114,
  AuthFailed: -115,
  NotReadOnly: -119,
  NoWatcher: -121,
  ReconfigDisabled: -123,
  SessionClosedRequiresAuth: -124,
  QuotaExceeded: -125,
  /** Waited for too long to be worth an answer; nothing was done. */
  Throttled: -127,
} as const;
export type ErrorCode = (typeof ErrorCode)[keyof typeof ErrorCode];
