import { RefusedError } from '../errors.ts';

/** gRPC's status codes. */
export const status = {
  OK: 0,
  CANCELLED: 1,
  UNKNOWN: 2,
  INVALID_ARGUMENT: 3,
  DEADLINE_EXCEEDED: 4,
  UNIMPLEMENTED: 12,
  INTERNAL: 13,
  UNAVAILABLE: 14,
  DATA_LOSS: 15,
  UNAUTHENTICATED: 16,
};

/** A gRPC status other than OK. */
export interface Failure {
  readonly code: number;
  readonly details: string;
  /** Set if the failure is not a member's answer: whether the request certainly reached none. */
  readonly isUnsent?: boolean;
}

export type Outcome<Reply> = { readonly reply: Reply } | { readonly failure: Failure };

export const SILENCE: Failure = { code: status.DEADLINE_EXCEEDED, details: 'no answer in time' };

const NO_USER = /user name is empty/;
const STALE_LOGIN = /invalid auth token|revision of auth store is old/;
/** The request did not reach the log. */
const NOT_PROPOSED = /: (no leader|too many requests)$|for learner$/;
const TRANSIENT = [status.UNAVAILABLE, status.DEADLINE_EXCEEDED, status.CANCELLED, status.INTERNAL];

/** A new login may help: the token has expired, or authentication has been enabled since. */
export const needsLogin = ({ details }: Pick<Failure, 'details'>): boolean =>
  STALE_LOGIN.test(details) || NO_USER.test(details);

/** An endpoint that lacks etcd's methods is some other server. */
export const wasNotProposed = ({ code, details, isUnsent }: Failure): boolean =>
  isUnsent ?? (code === status.UNIMPLEMENTED || NOT_PROPOSED.test(details));

/** Another member, or a later attempt, may succeed. */
export const isTransient = (failure: Failure): boolean =>
  TRANSIENT.includes(failure.code) || wasNotProposed(failure);

/** etcd reports some of its timeouts with the code UNKNOWN. */
export const hadNoEffect = (failure: Failure): boolean =>
  wasNotProposed(failure) || (!isTransient(failure) && failure.code !== status.UNKNOWN);

export const describe = ({ code, details }: Failure): string =>
  code === status.DEADLINE_EXCEEDED ? SILENCE.details : details;

export function refusalOf({ details }: Pick<Failure, 'details'>): RefusedError {
  if (details.endsWith('invalid auth token')) {
    return new RefusedError(`${details}; if you gave a secret, it is wrong or was revoked`);
  }
  const hint = "; the cluster requires a user and a password, or a tenant's secret";
  return new RefusedError(NO_USER.test(details) ? details + hint : details);
}

export const isRefusal = (error: unknown, message: string): error is RefusedError =>
  error instanceof RefusedError && error.message === message;
