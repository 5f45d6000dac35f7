import type { BinaryReader, BinaryWriter, ByteString } from '@lockstep/model';
import type { AnyProcedure } from '@lockstep/state-machine';
import { AUTH, authOf, roleOf, userOf } from '../state/auth/keyspaces.ts';
import { ROOT, userKey } from '../state/auth/records.ts';
import { authChange, countChange, newPrincipal } from './auth-change.ts';
import { ProcedureId } from './outcome.ts';

interface Credentials {
  readonly name: ByteString;
  /** bcrypt hash; undefined for a user without a password. */
  readonly password: ByteString | undefined;
}

export function writeCredentials(writer: BinaryWriter, { name, password }: Credentials): void {
  writer.byteString(name).u8(password === undefined ? 0 : 1);
  if (password !== undefined) writer.byteString(password);
}

function readCredentials(reader: BinaryReader): Credentials {
  const name = reader.byteString();
  return { name, password: reader.u8() === 1 ? reader.byteString() : undefined };
}

interface Membership {
  readonly user: ByteString;
  readonly role: ByteString;
}

const readMembership = (reader: BinaryReader): Membership => ({
  user: reader.byteString(),
  role: reader.byteString(),
});

const userAdd = authChange(
  ProcedureId.UserAdd,
  'user-add',
  readCredentials,
  (tx, { name, password }) => {
    if (userOf(tx, name) !== undefined) return 'USER_EXISTS';
    const principal = newPrincipal(tx);
    tx.put(AUTH, userKey(name), { kind: 'user', principal, password, roles: [] });
    return undefined;
  },
);

const userDelete = authChange(
  ProcedureId.UserDelete,
  'user-delete',
  (reader) => reader.byteString(),
  (tx, name) => {
    if (name === ROOT && authOf(tx).settings.enabled) return 'INVALID_AUTH_MANAGEMENT';
    if (userOf(tx, name) === undefined) return 'USER_NOT_FOUND';
    tx.delete(AUTH, userKey(name));
    countChange(tx);
    return undefined;
  },
);

/** The new principal invalidates old tokens. A user without a password does not get one. */
const userChangePassword = authChange(
  ProcedureId.UserChangePassword,
  'user-change-password',
  readCredentials,
  (tx, { name, password }) => {
    const user = userOf(tx, name);
    if (user === undefined) return 'USER_NOT_FOUND';
    const principal = newPrincipal(tx);
    const changed = user.password === undefined ? undefined : password;
    tx.put(AUTH, userKey(name), { ...user, principal, password: changed });
    return undefined;
  },
);

/** The role root can be granted even if it does not exist. A repeated grant changes nothing. */
const userGrantRole = authChange(
  ProcedureId.UserGrantRole,
  'user-grant-role',
  readMembership,
  (tx, { user: name, role }) => {
    const user = userOf(tx, name);
    if (user === undefined) return 'USER_NOT_FOUND';
    if (role !== ROOT && roleOf(tx, role) === undefined) return 'ROLE_NOT_FOUND';
    if (user.roles.includes(role)) return undefined;
    tx.put(AUTH, userKey(name), { ...user, roles: [...user.roles, role].sort() });
    countChange(tx);
    return undefined;
  },
);

const userRevokeRole = authChange(
  ProcedureId.UserRevokeRole,
  'user-revoke-role',
  readMembership,
  (tx, { user: name, role }) => {
    const vital = name === ROOT && role === ROOT;
    if (vital && authOf(tx).settings.enabled) return 'INVALID_AUTH_MANAGEMENT';
    const user = userOf(tx, name);
    if (user === undefined) return 'USER_NOT_FOUND';
    if (!user.roles.includes(role)) return 'ROLE_NOT_GRANTED';
    tx.put(AUTH, userKey(name), { ...user, roles: user.roles.filter((other) => other !== role) });
    countChange(tx);
    return undefined;
  },
);

export const userProcedures: readonly AnyProcedure[] = [
  userAdd,
  userDelete,
  userChangePassword,
  userGrantRole,
  userRevokeRole,
];
