/**
 * Error codes of reply headers (ZooKeeper's KeeperException.Code). The Java client fails on a code
 * that it does not know, so codes below -121 are sent only for newer requests or optional settings.
 */
export const ErrorCode = {
  Ok: 0,
  /** For the operations of a multi after the one that failed. */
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
  /** The request waited too long and was not run. */
  Throttled: -127,
} as const;
export type ErrorCode = (typeof ErrorCode)[keyof typeof ErrorCode];
