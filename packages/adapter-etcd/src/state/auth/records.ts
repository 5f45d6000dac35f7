import {
  type BinaryReader,
  type BinaryWriter,
  type ByteString,
  fromByteString,
  type Principal,
  toByteString,
  UnknownFormatError,
  utf8Bytes,
  utf8Text,
} from '@lockstep/model';
import type { ValueCodec } from '@lockstep/state-machine';

export interface AuthSettings {
  readonly kind: 'settings';
  readonly enabled: boolean;
  /** Incremented by each change of users, roles and permissions. */
  readonly revision: number;
  /** Highest principal given to a user so far. */
  readonly lastPrincipal: Principal;
}

export interface User {
  readonly kind: 'user';
  /** Changes with each password, so that requests made under the old one are refused. */
  readonly principal: Principal;
  /** A bcrypt hash. Undefined for a user that authenticates only by certificate. */
  readonly password: ByteString | undefined;
  /** Names in byte order. */
  readonly roles: readonly ByteString[];
}

export const PermissionType = { Read: 0, Write: 1, ReadWrite: 2 } as const;

export interface Permission {
  readonly type: number;
  readonly key: ByteString;
  readonly rangeEnd: ByteString;
}

export interface Role {
  readonly kind: 'role';
  /** In byte order of their keys. */
  readonly permissions: readonly Permission[];
}

export type AuthRecord = AuthSettings | User | Role;

/** The user of this name must exist to enable auth. The role of this name grants everything. */
export const ROOT: ByteString = 'root';

/** The member itself, for commands that no client asked for. */
export const MEMBER: Principal = 1;
const FIRST_USER: Principal = 2;

export const INITIAL_SETTINGS: AuthSettings = {
  kind: 'settings',
  enabled: false,
  revision: 1,
  lastPrincipal: FIRST_USER - 1,
};

/** Names are stored as UTF-8 bytes, so that they sort as in etcd. */
export const nameOf = (text: string): ByteString => toByteString(utf8Bytes(text));
export const textOf = (name: ByteString): string => utf8Text(fromByteString(name));

export const SETTINGS_KEY: ByteString = 's';
export const userKey = (name: ByteString): ByteString => `u${name}`;
export const roleKey = (name: ByteString): ByteString => `r${name}`;

const KIND = { settings: 0, user: 1, role: 2 } as const;

function encode(writer: BinaryWriter, record: AuthRecord): void {
  writer.u8(KIND[record.kind]);
  if (record.kind === 'settings') {
    writer
      .u8(record.enabled ? 1 : 0)
      .varint(record.revision)
      .varint(record.lastPrincipal);
  } else if (record.kind === 'user') {
    const { principal, password, roles } = record;
    writer
      .varint(principal)
      .u8(password === undefined ? 0 : 1)
      .byteString(password ?? '');
    writer.varint(roles.length);
    for (const role of roles) writer.byteString(role);
  } else {
    writer.varint(record.permissions.length);
    for (const permission of record.permissions) writePermission(writer, permission);
  }
}

function decode(reader: BinaryReader): AuthRecord {
  const kind = reader.u8();
  switch (kind) {
    case KIND.settings:
      return {
        kind: 'settings',
        enabled: reader.u8() === 1,
        revision: reader.varint(),
        lastPrincipal: reader.varint(),
      };
    case KIND.user:
      return decodeUser(reader);
    case KIND.role:
      return { kind: 'role', permissions: list(reader, readPermission) };
    default:
      throw new UnknownFormatError(`auth record kind ${kind} is unknown`);
  }
}

function decodeUser(reader: BinaryReader): User {
  const principal = reader.varint();
  const hasPassword = reader.u8() === 1;
  const password = reader.byteString();
  const roles = list(reader, (from) => from.byteString());
  return { kind: 'user', principal, password: hasPassword ? password : undefined, roles };
}

export function writePermission(writer: BinaryWriter, permission: Permission): void {
  writer.u8(permission.type).byteString(permission.key).byteString(permission.rangeEnd);
}

export function readPermission(reader: BinaryReader): Permission {
  return { type: reader.u8(), key: reader.byteString(), rangeEnd: reader.byteString() };
}

function list<T>(reader: BinaryReader, read: (reader: BinaryReader) => T): T[] {
  const items: T[] = [];
  for (let left = reader.varint(); left > 0; left--) items.push(read(reader));
  return items;
}

function sizeBytes(record: AuthRecord): number {
  if (record.kind === 'settings') return 0;
  const texts =
    record.kind === 'user'
      ? [record.password ?? '', ...record.roles]
      : record.permissions.flatMap(({ key, rangeEnd }) => [key, rangeEnd]);
  return texts.reduce((sum, text) => sum + text.length, 0);
}

export const authCodec: ValueCodec<AuthRecord> = { encode, decode, sizeBytes };
