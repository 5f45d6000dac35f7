import type { LockstepError } from '@lockstep/model';

/** gRPC status numbers that etcd uses. */
export const StatusCode = {
  Cancelled: 1,
  Unknown: 2,
  InvalidArgument: 3,
  DeadlineExceeded: 4,
  NotFound: 5,
  PermissionDenied: 7,
  ResourceExhausted: 8,
  FailedPrecondition: 9,
  OutOfRange: 11,
  Unimplemented: 12,
  Internal: 13,
  Unavailable: 14,
  DataLoss: 15,
  Unauthenticated: 16,
} as const;
export type StatusCode = (typeof StatusCode)[keyof typeof StatusCode];

interface EtcdErrorRow {
  readonly code: StatusCode;
  /** Clients compare this text byte for byte. */
  readonly message: string;
}

const { Unknown, InvalidArgument, NotFound, FailedPrecondition, OutOfRange, Unavailable } =
  StatusCode;
const { PermissionDenied, Unauthenticated } = StatusCode;

/** The errors that clients receive, with the codes and exact texts of the etcd v3 API. */
export const ETCD_ERRORS = {
  KEY_NOT_PROVIDED: { code: InvalidArgument, message: 'etcdserver: key is not provided' },
  KEY_NOT_FOUND: { code: InvalidArgument, message: 'etcdserver: key not found' },
  VALUE_PROVIDED: { code: InvalidArgument, message: 'etcdserver: value is provided' },
  LEASE_PROVIDED: { code: InvalidArgument, message: 'etcdserver: lease is provided' },
  TOO_MANY_OPERATIONS: {
    code: InvalidArgument,
    message: 'etcdserver: too many operations in txn request',
  },
  /** etcd has no such limit, so the text also names Lockstep's option. */
  OVER_BUDGET: {
    code: InvalidArgument,
    message:
      'etcdserver: too many operations in txn request: it reads or writes too many keys; ' +
      'split it, or raise the cluster option transaction-steps',
  },
  TOO_MANY_PARTS: {
    code: InvalidArgument,
    message:
      'etcdserver: too many operations in txn request: it has too many nested fields; ' +
      'split it, or raise --max-txn-ops',
  },
  DUPLICATE_KEY: {
    code: InvalidArgument,
    message: 'etcdserver: duplicate key given in txn request',
  },
  INVALID_CLIENT_API_VERSION: {
    code: InvalidArgument,
    message: 'etcdserver: invalid client api version',
  },
  INVALID_SORT_OPTION: { code: InvalidArgument, message: 'etcdserver: invalid sort option' },
  STREAM_SORTED: {
    code: StatusCode.Unimplemented,
    message: 'RangeStream does not support custom sort orders',
  },
  STREAM_FILTERED: {
    code: StatusCode.Unimplemented,
    message: 'RangeStream does not support revision filters',
  },
  REQUEST_TOO_LARGE: { code: InvalidArgument, message: 'etcdserver: request is too large' },
  INVALID_DOWNGRADE_VERSION: {
    code: InvalidArgument,
    message: 'etcdserver: invalid downgrade target version',
  },
  DOWNGRADE_VERSION_FORMAT: {
    code: InvalidArgument,
    message: 'etcdserver: wrong downgrade target version format',
  },
  DOWNGRADE_IN_PROCESS: {
    code: FailedPrecondition,
    message: 'etcdserver: cluster has a downgrade job in progress',
  },
  UNKNOWN_METHOD: { code: Unknown, message: 'etcdserver: unknown method' },
  LEASE_NOT_FOUND: { code: NotFound, message: 'etcdserver: requested lease not found' },
  MEMBER_NOT_FOUND: { code: NotFound, message: 'etcdserver: member not found' },
  BAD_MEMBER_URLS: {
    code: InvalidArgument,
    message: 'etcdserver: given member URLs are invalid',
  },
  MEMBER_EXISTS: { code: FailedPrecondition, message: 'etcdserver: member ID already exist' },
  PEER_URL_EXISTS: { code: FailedPrecondition, message: 'etcdserver: Peer URLs already exists' },
  MEMBER_NOT_LEARNER: {
    code: FailedPrecondition,
    message: 'etcdserver: can only promote a learner member',
  },
  LEARNER_NOT_READY: {
    code: FailedPrecondition,
    message: 'etcdserver: can only promote a learner member which is in sync with leader',
  },
  TOO_MANY_LEARNERS: {
    code: FailedPrecondition,
    message: 'etcdserver: too many learner members in cluster',
  },
  NOT_ENOUGH_STARTED: {
    code: Unknown,
    message: 'etcdserver: re-configuration failed due to not enough started members',
  },
  UNHEALTHY: { code: Unavailable, message: 'etcdserver: unhealthy cluster' },
  NO_SPACE: {
    code: StatusCode.ResourceExhausted,
    message: 'etcdserver: mvcc: database space exceeded',
  },
  CORRUPT: { code: StatusCode.DataLoss, message: 'etcdserver: corrupt cluster' },
  LEASE_EXISTS: { code: FailedPrecondition, message: 'etcdserver: lease already exists' },
  AUTH_NOT_ENABLED: {
    code: FailedPrecondition,
    message: 'etcdserver: authentication is not enabled',
  },
  USER_EMPTY: { code: InvalidArgument, message: 'etcdserver: user name is empty' },
  ROLE_EMPTY: { code: InvalidArgument, message: 'etcdserver: role name is empty' },
  AUTH_FAILED: {
    code: InvalidArgument,
    message: 'etcdserver: authentication failed, invalid user ID or password',
  },
  NO_PASSWORD_USER: {
    code: Unknown,
    message: 'auth: authentication failed, password was given for no password user',
  },
  PERMISSION_NOT_GIVEN: { code: InvalidArgument, message: 'etcdserver: permission not given' },
  INVALID_AUTH_MANAGEMENT: {
    code: InvalidArgument,
    message: 'etcdserver: invalid auth management',
  },
  AUTH_OLD_REVISION: {
    code: InvalidArgument,
    message: 'etcdserver: revision of auth store is old',
  },
  INVALID_AUTH_TOKEN: { code: Unauthenticated, message: 'etcdserver: invalid auth token' },
  PERMISSION_DENIED: { code: PermissionDenied, message: 'etcdserver: permission denied' },
  ROOT_USER_MISSING: { code: FailedPrecondition, message: 'etcdserver: root user does not exist' },
  ROOT_ROLE_MISSING: {
    code: FailedPrecondition,
    message: 'etcdserver: root user does not have root role',
  },
  USER_EXISTS: { code: FailedPrecondition, message: 'etcdserver: user name already exists' },
  USER_NOT_FOUND: { code: FailedPrecondition, message: 'etcdserver: user name not found' },
  ROLE_EXISTS: { code: FailedPrecondition, message: 'etcdserver: role name already exists' },
  ROLE_NOT_FOUND: { code: FailedPrecondition, message: 'etcdserver: role name not found' },
  ROLE_NOT_GRANTED: {
    code: FailedPrecondition,
    message: 'etcdserver: role is not granted to the user',
  },
  PERMISSION_NOT_GRANTED: {
    code: FailedPrecondition,
    message: 'etcdserver: permission is not granted to the role',
  },
  NOT_CAPABLE: { code: FailedPrecondition, message: 'etcdserver: not capable' },
  NOT_LEADER: { code: FailedPrecondition, message: 'etcdserver: not leader' },
  BAD_LEADER_TRANSFEREE: {
    code: FailedPrecondition,
    message: 'etcdserver: bad leader transferee',
  },
  NOT_SUPPORTED_FOR_LEARNER: {
    code: FailedPrecondition,
    message: 'etcdserver: rpc not supported for learner',
  },
  COMPACTED: {
    code: OutOfRange,
    message: 'etcdserver: mvcc: required revision has been compacted',
  },
  FUTURE_REVISION: {
    code: OutOfRange,
    message: 'etcdserver: mvcc: required revision is a future revision',
  },
  LEASE_TTL_TOO_LARGE: { code: OutOfRange, message: 'etcdserver: too large lease TTL' },
  NO_LEADER: { code: Unavailable, message: 'etcdserver: no leader' },
  LEADER_CHANGED: { code: Unavailable, message: 'etcdserver: leader changed' },
  SERVER_STOPPED: { code: Unavailable, message: 'etcdserver: server stopped' },
  TIMED_OUT: { code: Unavailable, message: 'etcdserver: request timed out' },
  TOO_MANY_REQUESTS: { code: Unknown, message: 'etcdserver: too many requests' },
  TRANSFER_TIMED_OUT: {
    code: Unknown,
    message: 'etcdserver: request timed out, leader transfer took too long',
  },
  SESSION_EXPIRED: { code: Unknown, message: 'mutex: session is expired' },
  ELECTION_NO_LEADER: { code: Unknown, message: 'election: no leader' },
  ELECTION_NOT_LEADER: { code: Unknown, message: 'election: not leader' },
  LEADER_FIELD_MISSING: { code: Unknown, message: '"leader" field must be provided' },
  UNKNOWN_SERVICE: { code: NotFound, message: 'unknown service' },
} as const satisfies Record<string, EtcdErrorRow>;

export type EtcdErrorName = keyof typeof ETCD_ERRORS;

/** Formats an error as Go prints it, for the cancel reason of an unauthorized watch. */
export function rpcErrorText(name: EtcdErrorName): string {
  const { code, message } = ETCD_ERRORS[name];
  const word = Object.entries(StatusCode).find(([, number]) => number === code)![0];
  return `rpc error: code = ${word} desc = ${message}`;
}

/** Reasons of a refused or ended watch that are no RPC error. */
export const WATCH_REASONS = {
  duplicateId: 'mvcc: duplicate watch ID provided on the WatchStream',
  emptyRange: 'mvcc: watcher range is empty',
} as const;

/**
 * Maps a failed command, read index or renewal to an etcd error. A write of unknown outcome must
 * get a timeout text. A read interrupted by an election gets "no leader", which Go clients retry
 * silently.
 */
export function etcdErrorOf(error: LockstepError): EtcdErrorName {
  switch (error.code) {
    case 'UNKNOWN_OUTCOME':
    case 'HELD_UP':
      return 'TIMED_OUT';
    case 'STOPPING':
      return 'SERVER_STOPPED';
    case 'OVERLOADED':
      return 'TOO_MANY_REQUESTS';
    case 'COMMAND_TOO_LARGE':
      return 'REQUEST_TOO_LARGE';
    case 'NO_SPACE':
      return 'NO_SPACE';
    case 'BUDGET_EXCEEDED':
      return 'OVER_BUDGET';
    case 'FEATURE_LEVEL':
    case 'FEATURE_LEVEL_HELD':
      return 'NOT_CAPABLE';
    case 'COMPACTED':
      return 'COMPACTED';
    case 'FUTURE_REVISION':
      return 'FUTURE_REVISION';
    default:
      return error.outcome === 'unknown' ? 'TIMED_OUT' : 'NO_LEADER';
  }
}
