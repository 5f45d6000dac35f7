/** Any error of this package, except that invalid arguments throw a TypeError or RangeError. */
export abstract class ClientError extends Error {
  abstract readonly code: string;
}

/** The cluster answered, and another contender has the lock. */
export class LockBusyError extends ClientError {
  override readonly name = 'LockBusyError';
  readonly code = 'LOCK_BUSY';
  readonly lock: string;

  constructor(lock: string, waitMs: number) {
    super(`${JSON.stringify(lock)} is taken${waitMs > 0 ? ` after a wait of ${waitMs} ms` : ''}`);
    this.lock = lock;
  }
}

const LOSSES = {
  unconfirmed: 'the cluster confirmed no renewal in time',
  removed: 'its key was deleted, or its lease expired or was revoked',
  'step-down': 'its holder was asked to step down',
  released: 'it was released',
  closed: 'the client was closed',
} as const;

export type LossReason = keyof typeof LOSSES;

/** A hold has ended. This is also the reason of its signal. */
export class LockLostError extends ClientError {
  override readonly name = 'LockLostError';
  readonly code = 'LOCK_LOST';
  readonly lock: string;
  readonly token: number;
  readonly reason: LossReason;

  constructor(lock: string, token: number, reason: LossReason, details = '') {
    const why = LOSSES[reason] + (details && ` (${details})`);
    super(`${JSON.stringify(lock)} (token ${token}) is no longer held: ${why}`);
    this.lock = lock;
    this.token = token;
    this.reason = reason;
  }
}

/** No member with a quorum answered in time. */
export class UnreachableError extends ClientError {
  override readonly name = 'UnreachableError';
  readonly code = 'UNREACHABLE';

  constructor(timeoutMs: number, failures: string) {
    super(
      `The cluster did not answer within ${timeoutMs} ms${failures && ` (${failures})`}. ` +
        'Check the endpoints, the TLS settings and that a majority of the members is running.',
    );
  }
}

/** A `commit`, `put` or `delete` was sent and not answered. */
export class UnknownOutcomeError extends ClientError {
  override readonly name = 'UnknownOutcomeError';
  readonly code = 'UNKNOWN_OUTCOME';

  constructor(failure: string) {
    super(
      `The write was not answered (${failure}). It may have been applied, or may be later. ` +
        'Repeat a put or a delete with ifRevision. ' +
        "To learn a commit's outcome, read the keys after the hold has ended.",
    );
  }
}

/** The request was refused and had no effect: a wrong password, no permission, no space. */
export class RefusedError extends ClientError {
  override readonly name = 'RefusedError';
  readonly code = 'REFUSED';
}

/** The key did not have the revision that a write expected. Nothing was written. */
export class ConflictError extends ClientError {
  override readonly name = 'ConflictError';
  readonly code = 'CONFLICT';
  readonly key: string;

  constructor(key: string, revision: number) {
    const what = revision === 0 ? 'already exists' : `is not at revision ${revision}`;
    super(`${JSON.stringify(key)} ${what}. Read its entry again, and repeat the write.`);
    this.key = key;
  }
}

export class ClientClosedError extends ClientError {
  override readonly name = 'ClientClosedError';
  readonly code = 'CLIENT_CLOSED';

  constructor() {
    super('The client is closed');
  }
}
