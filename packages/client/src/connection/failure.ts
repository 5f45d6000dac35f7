import { status } from '@grpc/grpc-js';
import { RefusedError } from '../errors.ts';

/** A gRPC status other than OK. */
export interface Failure {
  readonly code: status;
  readonly details: string;
}

export const SILENCE: Failure = { code: status.DEADLINE_EXCEEDED, details: 'no answer in time' };

const NO_USER = /user name is empty/;
const STALE_LOGIN = /invalid auth token|revision of auth store is old/;
/** The request did not reach the log. */
const NOT_PROPOSED =
  /^(No connection established|Name resolution)|: (no leader|too many requests)$|for learner$/;
const TRANSIENT = [status.UNAVAILABLE, status.DEADLINE_EXCEEDED, status.CANCELLED, status.INTERNAL];

/** A new login may help: the token has expired, or authentication has been enabled since. */
export const needsLogin = ({ details }: Pick<Failure, 'details'>): boolean =>
  STALE_LOGIN.test(details) || NO_USER.test(details);

export const wasNotProposed = ({ details }: Failure): boolean => NOT_PROPOSED.test(details);

/** Another member, or a later attempt, may succeed. */
export const isTransient = (failure: Failure): boolean =>
  TRANSIENT.includes(failure.code) || wasNotProposed(failure);

export function describe({ code, details }: Failure): string {
  if (code === status.DEADLINE_EXCEEDED) return SILENCE.details;
  return details
    .replace(/^No connection established\. Last error: (Error: )?|\.? Resolution note:.*$/gs, '')
    .trim();
}

export function refusalOf({ details }: Pick<Failure, 'details'>): RefusedError {
  if (details.endsWith('invalid auth token')) {
    return new RefusedError(`${details}; if you gave a secret, it is wrong or was revoked`);
  }
  const hint = "; the cluster requires a user and a password, or a tenant's secret";
  return new RefusedError(NO_USER.test(details) ? details + hint : details);
}

export const isRefusal = (error: unknown, message: string): boolean =>
  error instanceof RefusedError && error.message === message;
