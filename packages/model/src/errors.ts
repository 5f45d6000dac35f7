const JOIN =
  '`lockstep member add NAME --peer HOST:PORT`, and start it with an empty data directory and ' +
  '--initial-cluster-state existing';
const REPLACE = `run \`lockstep member remove NAME\` and ${JOIN}`;

/**
 * All errors. `message` is the cause and `hint` the next step, each with `{}` filled in. `outcome`
 * is what a client may assume. Adapters map the codes to their protocol's errors.
 */
export const ERRORS = {
  NO_LEADER: {
    outcome: 'failed',
    message: 'no leader is known; a majority of members may be unreachable',
    hint: 'check `lockstep status` on each member and that peers can reach each other',
  },
  UNKNOWN_OUTCOME: {
    outcome: 'unknown',
    message: 'the request timed out; the command may or may not have been applied',
    hint: 'repeat it only if it is safe to run twice, because it may still be applied later',
  },
  HELD_UP: {
    outcome: 'failed',
    message: 'the request was held up in the cluster and was not applied, to protect newer writes',
    hint: 'send it again if it is still wanted',
  },
  OVERLOADED: {
    outcome: 'failed',
    message: 'too many requests are waiting: {}',
    hint: 'retry with back-off',
  },
  NOT_READY: {
    outcome: 'failed',
    message: 'the member is starting and has not caught up yet',
    hint: 'retry, or use another member',
  },
  STOPPING: {
    outcome: 'failed',
    message: 'the member is stopping',
    hint: 'reconnect to another member',
  },
  COMMAND_TOO_LARGE: {
    outcome: 'failed',
    message: 'command of {} bytes exceeds the limit of {} bytes',
    hint: 'send less in one request, or raise the limit for the whole cluster',
  },
  SESSION_EXPIRED: {
    outcome: 'failed',
    message: 'the session has expired or never existed',
    hint: 'open a new session',
  },
  SESSION_MOVED: {
    outcome: 'failed',
    message: 'the session is attached to another connection',
    hint: 'use the newest connection',
  },
  NO_SPACE: {
    outcome: 'failed',
    message: 'the quota of {} bytes is exhausted',
    hint: 'delete keys or compact; deletes are always accepted',
  },
  BUDGET_EXCEEDED: {
    outcome: 'failed',
    message: 'the transaction exceeds its budget of {} steps',
    hint: 'split it, or raise the cluster option transaction-steps',
  },
  FENCED: {
    outcome: 'failed',
    message: "stale token {} for '{}', current is {}",
    hint: 'you no longer hold the lock; stop writing and acquire it again',
  },
  COMPACTED: {
    outcome: 'failed',
    message: 'revision {} has been compacted; the oldest kept is {}',
    hint: 'read the current state and watch from its revision',
  },
  FUTURE_REVISION: {
    outcome: 'failed',
    message: 'revision {} is in the future; the current one is {}',
    hint: 'request a revision that a response has already reported',
  },
  FEATURE_LEVEL: {
    outcome: 'failed',
    message: 'this needs feature level {}, the cluster is at {}',
    hint: 'upgrade every member; the level then rises automatically (see `lockstep status`)',
  },
  FEATURE_LEVEL_HELD: {
    outcome: 'failed',
    message: 'this needs feature level {}, but --max-feature-level holds the cluster at {}',
    hint: 'upgrade every member and run `lockstep upgrade finalize`, which rules out a rollback',
  },
  NOT_ON_RECORD: {
    outcome: 'failed',
    message: 'member {} is not in its own member list',
    hint: 'this member was removed from the cluster; recover another member',
  },
  INVALID_OPTION: {
    outcome: 'failed',
    message: '{}: {} is not accepted; {}',
    hint: 'see `lockstep serve --help`',
  },
  ADDRESS_IN_USE: {
    outcome: 'failed',
    message: '{} is in use',
    hint: 'stop the other process or choose another address with {}',
  },
  LOG_DAMAGED: {
    outcome: 'failed',
    message: 'the log is damaged: {} at offset {}: {}',
    hint: `restore a backup, or ${REPLACE}`,
  },
  LOG_LOST: {
    outcome: 'failed',
    message: 'entries {} to {} of the log are lost: {} is damaged at offset {} ({}); {}',
    hint: 'create a new cluster from a backup with `lockstep snapshot restore FILE`',
  },
  DATA_DIRECTORY_UNUSABLE: {
    outcome: 'failed',
    message: 'data directory {} cannot be used: {}',
    hint: 'make the directory writable for this user, or choose another with --data-dir',
  },
  DATA_DIRECTORY_FORBIDDEN: {
    outcome: 'failed',
    message: 'this user may not open {}',
    hint: 'if the directory belongs to this member, run as root: `{}`',
  },
  DATA_ELSEWHERE: {
    outcome: 'failed',
    message: '{} sets the data directory to {}: it would serve an empty store instead of {}',
    hint: '{}',
  },
  DATA_DIRECTORY_REPLACED: {
    outcome: 'failed',
    message:
      'a restore has replaced the data in {}, whose cluster would issue lower fencing tokens',
    hint: 'set data-dir to {}; only if no client used the restored cluster, delete {} instead',
  },
  CLUSTER_RETIRED: {
    outcome: 'failed',
    message:
      'cluster {} was recovered, and the recovered cluster has started; ' +
      'the former one would issue lower fencing tokens',
    hint:
      'to go on from this data, run `lockstep recover --data-dir {}`; ' +
      'only if no client used the recovered cluster, delete {} instead',
  },
  FOREIGN_DATA_DIRECTORY: {
    outcome: 'failed',
    message: 'found {} data at {}, which Lockstep does not read: it would serve an empty store',
    hint: '{}',
  },
  RESTORE_UNFINISHED: {
    outcome: 'failed',
    message: 'a restore did not finish in data directory {}',
    hint:
      'repeat `lockstep snapshot restore`; to start anew with higher fencing tokens, delete the ' +
      'file restore-unfinished there, start with --manual-bootstrap and run `lockstep bootstrap`',
  },
  IDENTITY_MISSING: {
    outcome: 'failed',
    message:
      'data directory {} has {} but no identity.json: a restore or copy was interrupted, or the ' +
      'file was deleted',
    hint:
      "move the directory's contents away, then repeat the restore or copy; if the cluster is " +
      `still running, instead ${REPLACE}`,
  },
  REVISION_TOO_HIGH: {
    outcome: 'failed',
    message: 'revision {} leaves too few exact fencing tokens; a restore accepts up to {}',
    hint:
      'use a smaller --bump-revision, or restore into an empty directory from a snapshot or ' +
      'archive that does not contain this revision',
  },
  DATA_DIRECTORY_MISMATCH: {
    outcome: 'failed',
    message: 'data directory {} belongs to {}, not to {}',
    hint: 'check --data-dir and --name; pass the original --initial-cluster, or omit it',
  },
  MEMBER_REMOVED: {
    outcome: 'failed',
    message: 'this member was removed from the cluster; its data directory cannot be reused',
    hint: `to rejoin, run ${JOIN}`,
  },
  MEMBER_HAS_OTHER_DIRECTORY: {
    outcome: 'failed',
    message: 'this member has run with another data directory and could vote twice',
    hint: `check its volume and --data-dir; if that directory is lost, ${REPLACE}`,
  },
  DATA_DIRECTORY_OUTDATED: {
    outcome: 'failed',
    message: 'the data directory is an older copy, or its disk lost synced writes: {}',
    hint: `start the member on its current directory; if that is lost, ${REPLACE}`,
  },
  HISTORY_DIVERGED: {
    outcome: 'failed',
    message:
      'the histories differ: entry {} is committed here, and the leader, member {}, has another; ' +
      'a majority was probably formed with an older copy of a data directory',
    hint:
      'keep this directory, it may hold acknowledged writes that the cluster lost; either stop ' +
      `the others and run \`lockstep recover --data-dir DIR\` here, or ${REPLACE}`,
  },
  DATA_DIRECTORY_REJECTED: {
    outcome: 'failed',
    message: 'an earlier start stopped: {}',
    hint: 'if you have put the current data back since, delete {}',
  },
  CLUSTER_EXISTS: {
    outcome: 'failed',
    message: '{} already belongs to cluster {}',
    hint: `to join it, run ${JOIN}`,
  },
  NOT_ADDED: {
    outcome: 'failed',
    message: 'the cluster at {} has no member with the peer address {}',
    hint: 'add it first: lockstep member add {} --peer {}',
  },
  NO_PEER_ANSWERS: {
    outcome: 'failed',
    message: 'cannot join the cluster: no answer from {}',
    hint:
      'check that --initial-cluster lists the peer addresses of running members, ' +
      "and that their logs show no refusal of this member's certificate",
  },
  STATE_UNREADABLE: {
    outcome: 'failed',
    message: 'no member could load the resulting state: {}',
    hint: 'restore a point from before that key was written, and report this as a bug',
  },
  SOFTWARE_TOO_OLD: {
    outcome: 'failed',
    message: 'this software does not support the feature level of the cluster',
    hint: 'upgrade Lockstep on this member',
  },
} as const satisfies Record<string, ErrorRow>;

interface ErrorRow {
  /** `failed`: it certainly did not happen. `unknown`: it may have. */
  readonly outcome: 'failed' | 'unknown';
  readonly message: string;
  readonly hint: string;
}

export type ErrorCode = keyof typeof ERRORS;

/** An operating error from the table. Match on `code`, never on the message. */
export class LockstepError extends Error {
  override name = 'LockstepError';
  readonly code: ErrorCode;
  /** The next step, filled in with the details that follow those of the message. */
  readonly hint: string;

  constructor(code: ErrorCode, ...details: readonly (string | number)[]) {
    let next = 0;
    const fill = (text: string): string =>
      text.replaceAll('{}', () => String(details[next++] ?? '?'));
    const { message, hint } = ERRORS[code];
    super(fill(message));
    this.code = code;
    this.hint = fill(hint);
  }

  get outcome(): 'failed' | 'unknown' {
    return ERRORS[this.code].outcome;
  }
}
