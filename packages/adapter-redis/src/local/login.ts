import type { ByteString, Principal } from '@lockstep/model';
import { hashPassword } from '../acl/password.ts';
import { DEFAULT_NAME, principalOf, usersOf } from '../acl/user-table.ts';
import type { OwnPassword, ServerContext } from './client-session.ts';

/** Returns the user's principal, or undefined if authentication fails. */
export function logIn(
  server: ServerContext,
  name: ByteString,
  password: ByteString,
): Principal | undefined {
  const { replica, password: expected } = server;
  const user = usersOf(replica.state).user(name);
  if (user === undefined || !user.enabled) return undefined;
  // For the default user, this member's own password takes precedence over `nopass`.
  const isOwn = name === DEFAULT_NAME && expected !== '';
  const known = isOwn ? isAmong(expected, password) : user.nopass;
  if (!known && !user.passwords.includes(hashPassword(password))) return undefined;
  return principalOf(replica.state, name);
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
