import { BinaryReader, BinaryWriter } from '@bufbuild/protobuf/wire';
import { type ByteString, fromByteString, toByteString, utf8Bytes } from '@lockstep/model';
import type { ImportedRecord, StateReader } from '@lockstep/state-machine';
import {
  type Permission_Type,
  Permission as PermissionMessage,
  UserAddOptions,
} from '../gen/auth.ts';
import { AUTH, rolesOf, usersOf } from '../state/auth/keyspaces.ts';
import {
  type AuthRecord,
  type AuthSettings,
  INITIAL_SETTINGS,
  type Permission,
  type Role,
  roleKey,
  SETTINGS_KEY,
  type User,
  userKey,
} from '../state/auth/records.ts';
import type { BucketRow } from './bolt-page.ts';
import type { BoltReader } from './bolt-reader.ts';
import { checkedCounter } from './counter.ts';

/**
 * Users, roles and auth settings in etcd's format. Fields of authpb.User: name 1, bcrypt hash 2,
 * roles 3, options 4 (no password 1). Fields of authpb.Role: name 1, permissions 2.
 */
export function authBuckets(
  state: StateReader,
): Record<'auth' | 'authRoles' | 'authUsers', readonly BucketRow[]> {
  // Read the record: a state loaded from a checkpoint view has no indexes.
  const settings = state.get(AUTH, SETTINGS_KEY)?.value as AuthSettings | undefined;
  const { enabled, revision } = settings ?? INITIAL_SETTINGS;
  const revisionBytes = Buffer.alloc(8);
  revisionBytes.writeBigUInt64BE(BigInt(revision));
  return {
    auth: [
      [utf8Bytes('authEnabled'), Uint8Array.of(enabled ? 1 : 0)],
      [utf8Bytes('authRevision'), revisionBytes],
    ],
    authRoles: rolesOf(state).map(([name, role]) => [fromByteString(name), encodeRole(name, role)]),
    authUsers: usersOf(state).map(([name, user]) => [fromByteString(name), encodeUser(name, user)]),
  };
}

function encodeUser(name: ByteString, { password, roles }: User): Uint8Array {
  const writer = new BinaryWriter().uint32(10).bytes(fromByteString(name));
  if (password !== undefined) writer.uint32(18).bytes(fromByteString(password));
  for (const role of roles) writer.uint32(26).bytes(fromByteString(role));
  writer.uint32(34).fork();
  if (password === undefined) writer.uint32(8).bool(true);
  return writer.join().finish();
}

function encodeRole(name: ByteString, { permissions }: Role): Uint8Array {
  const writer = new BinaryWriter().uint32(10).bytes(fromByteString(name));
  for (const { type, key, rangeEnd } of permissions) {
    const message = {
      permType: type as Permission_Type,
      key: fromByteString(key) as Buffer,
      rangeEnd: fromByteString(rangeEnd) as Buffer,
    };
    PermissionMessage.encode(message, writer.uint32(18).fork()).join();
  }
  return writer.finish();
}

/** Converts the users and roles of an etcd database to records. */
export function authRecords(file: BoltReader): ImportedRecord<AuthRecord>[] {
  const records: [ByteString, AuthRecord][] = [];
  let { lastPrincipal } = INITIAL_SETTINGS;
  for (const [name, value] of file.rows('authUsers')) {
    const fields = fieldsOf(value);
    const only = (wanted: number): Uint8Array =>
      fields.find(([field]) => field === wanted)?.[1] ?? new Uint8Array(0);
    // etcd 3.4 stores a new password even for a user with the option, and then refuses it.
    const password = UserAddOptions.decode(only(4)).noPassword ? '' : toByteString(only(2));
    const roles = fields.filter(([field]) => field === 3).map(([, role]) => toByteString(role));
    const principal = ++lastPrincipal;
    const user = { kind: 'user', principal, password: password || undefined, roles } as const;
    records.push([userKey(toByteString(name)), user]);
  }
  for (const [name, value] of file.rows('authRoles')) {
    const permissions = fieldsOf(value)
      .filter(([field]) => field === 2)
      .map(([, bytes]) => permissionOf(bytes));
    records.push([roleKey(toByteString(name)), { kind: 'role', permissions }]);
  }
  const settings = new Map([...file.rows('auth')].map(([key, value]) => [key.toString(), value]));
  const revision = settings.get('authRevision');
  records.push([
    SETTINGS_KEY,
    {
      kind: 'settings',
      enabled: settings.get('authEnabled')?.[0] === 1,
      revision:
        revision === undefined
          ? INITIAL_SETTINGS.revision
          : checkedCounter('the auth revision', revision.readBigUInt64BE()),
      lastPrincipal,
    },
  ]);
  return records.map(([key, value]) => ({ key, sub: 0, record: { ...FIRST, value } }));
}

/** The auth keyspace has no revisions. */
const FIRST = { createRevision: 1, modRevision: 1, version: 1, lease: 0 };

function permissionOf(bytes: Uint8Array): Permission {
  const { permType, key, rangeEnd } = PermissionMessage.decode(bytes);
  return { type: permType, key: toByteString(key), rangeEnd: toByteString(rangeEnd) };
}

/** The length-delimited fields of a protobuf message, with their numbers. */
function fieldsOf(message: Uint8Array): [number, Uint8Array][] {
  const reader = new BinaryReader(message);
  const fields: [number, Uint8Array][] = [];
  while (reader.pos < reader.len) {
    const [field, type] = reader.tag();
    if (type === 2) fields.push([field, reader.bytes()]);
    else reader.skip(type);
  }
  return fields;
}
