import type { ByteString, Principal } from '@lockstep/model';
import { hashPassword } from '../acl/password.ts';
import { DEFAULT_NAME, principalOf, usersOf } from '../acl/user-table.ts';
import type { OwnPassword, ServerContext } from './client-session.ts';

export interface Login {
  readonly principal: Principal;
  /** False for a user with `nopass`. */
  readonly hasPassword: boolean;
}

/** Logs in as one of Redis's own users. Returns undefined if that fails. */
export function logIn(
  server: ServerContext,
  name: ByteString,
  password: ByteString,
): Login | undefined {
  const { replica, gate, password: expected } = server;
  const user = usersOf(replica.state).user(name);
  if (user === undefined || !user.enabled) return undefined;
  // For the default user, this member's own password takes precedence over `nopass`.
  const isOwn = name === DEFAULT_NAME && expected !== '';
  const hasPassword =
    (isOwn && isAmong(expected, password)) || user.passwords.includes(hashPassword(password));
  // `nopass` must not make a tenant's secret, right or wrong, an unrestricted login.
  const isOpen = !isOwn && user.nopass && !gate.requiresLogin && !gate.claims(password);
  if (!hasPassword && !isOpen) return undefined;
  return { principal: principalOf(replica.state, name), hasPassword };
}

function isAmong(expected: OwnPassword, password: ByteString): boolean {
  const valid = typeof expected === 'string' ? [expected] : expected();
  return valid.some((one) => sameSecret(one, password));
}

/** Compares every byte, so that timing does not reveal where the secrets differ. */
function sameSecret(a: ByteString, b: ByteString): boolean {
  let difference = a.length ^ b.length;
  for (let i = 0; i < b.length; i++) difference |= b.charCodeAt(i) ^ a.charCodeAt(i % a.length);
  return difference === 0;
}
