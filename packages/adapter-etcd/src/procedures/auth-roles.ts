import type { BinaryReader, BinaryWriter, ByteString } from '@lockstep/model';
import type { AnyProcedure, Transaction } from '@lockstep/state-machine';
import { AUTH, authOf, roleOf, usersOf } from '../state/auth/keyspaces.ts';
import {
  type Permission,
  ROOT,
  readPermission,
  roleKey,
  userKey,
  writePermission,
} from '../state/auth/records.ts';
import { authChange, countChange } from './auth-change.ts';
import { ProcedureId } from './outcome.ts';

interface Grant {
  readonly role: ByteString;
  readonly permission: Permission;
}

/** Revoking ignores the permission's type. */
export function writeGrant(writer: BinaryWriter, { role, permission }: Grant): void {
  writePermission(writer.byteString(role), permission);
}

const readGrant = (reader: BinaryReader): Grant => ({
  role: reader.byteString(),
  permission: readPermission(reader),
});

const readName = (reader: BinaryReader): ByteString => reader.byteString();

const roleAdd = authChange(ProcedureId.RoleAdd, 'role-add', readName, (tx, name) => {
  if (roleOf(tx, name) !== undefined) return 'ROLE_EXISTS';
  tx.put(AUTH, roleKey(name), { kind: 'role', permissions: [] });
  countChange(tx);
  return undefined;
});

const roleDelete = authChange(ProcedureId.RoleDelete, 'role-delete', readName, (tx, name) => {
  if (name === ROOT && authOf(tx).settings.enabled) return 'INVALID_AUTH_MANAGEMENT';
  if (roleOf(tx, name) === undefined) return 'ROLE_NOT_FOUND';
  tx.delete(AUTH, roleKey(name));
  takeFromUsers(tx, name);
  countChange(tx);
  return undefined;
});

function takeFromUsers(tx: Transaction, role: ByteString): void {
  for (const [name, user] of usersOf(tx)) {
    if (!user.roles.includes(role)) continue;
    tx.put(AUTH, userKey(name), { ...user, roles: user.roles.filter((other) => other !== role) });
  }
}

/** A range that was granted before gets the new type. */
const roleGrantPermission = authChange(
  ProcedureId.RoleGrantPermission,
  'role-grant-permission',
  readGrant,
  (tx, { role: name, permission }) => {
    const role = roleOf(tx, name);
    if (role === undefined) return 'ROLE_NOT_FOUND';
    const permissions = role.permissions.filter((other) => !sameRange(other, permission));
    permissions.push(permission);
    permissions.sort(byRange);
    tx.put(AUTH, roleKey(name), { kind: 'role', permissions });
    countChange(tx);
    return undefined;
  },
);

const roleRevokePermission = authChange(
  ProcedureId.RoleRevokePermission,
  'role-revoke-permission',
  readGrant,
  (tx, { role: name, permission }) => {
    const role = roleOf(tx, name);
    if (role === undefined) return 'ROLE_NOT_FOUND';
    const permissions = role.permissions.filter((other) => !sameRange(other, permission));
    if (permissions.length === role.permissions.length) return 'PERMISSION_NOT_GRANTED';
    tx.put(AUTH, roleKey(name), { kind: 'role', permissions });
    countChange(tx);
    return undefined;
  },
);

function sameRange(a: Permission, b: Permission): boolean {
  return a.key === b.key && a.rangeEnd === b.rangeEnd;
}

function byRange(a: Permission, b: Permission): number {
  if (a.key !== b.key) return a.key < b.key ? -1 : 1;
  return a.rangeEnd < b.rangeEnd ? -1 : a.rangeEnd > b.rangeEnd ? 1 : 0;
}

export const roleProcedures: readonly AnyProcedure[] = [
  roleAdd,
  roleDelete,
  roleGrantPermission,
  roleRevokePermission,
];
