import type { BinaryReader, BinaryWriter, ByteString, Principal } from '@lockstep/model';
import type { KeyspaceDefinition, StateReader, Transaction } from '@lockstep/state-machine';
import { tenantOf } from '@lockstep/tenants';
import { prefixEnd } from '../../wire/key-range.ts';
import { type Access, tenantAccess } from './access.ts';
import { AuthIndex } from './auth-index.ts';
import { type AuthRecord, authCodec, type Role, roleKey, type User, userKey } from './records.ts';

/** etcd's users, roles and auth settings. Their changes take no revision. */
export const AUTH: KeyspaceDefinition<AuthRecord> = {
  id: 17,
  name: 'etcd/auth',
  unnumbered: true,
  conflicts: () => true,
  history: false,
  ordered: true,
  codec: authCodec,
  index: () => new AuthIndex(),
};

/**
 * The holders of simple tokens, keyed by the token's SHA-256, so that neither log nor checkpoint
 * reveals a token. A record expires at its deadline on all members. A restore drops all tokens.
 */
export const TOKENS: KeyspaceDefinition<Principal> = {
  id: 18,
  name: 'etcd/tokens',
  unnumbered: true,
  leftByRestore: true,
  history: false,
  ordered: false,
  codec: {
    encode: (writer: BinaryWriter, principal: Principal) => void writer.varint(principal),
    decode: (reader: BinaryReader) => reader.varint(),
    sizeBytes: () => 8,
  },
};

let recentReader: StateReader | undefined;
let recentIndex: AuthIndex | undefined;

/** Every command calls this, so the last result is cached. */
export function authOf(reader: StateReader): AuthIndex {
  if (reader !== recentReader || recentIndex === undefined) {
    recentReader = reader;
    recentIndex = reader.index<AuthIndex>(AUTH);
  }
  return recentIndex;
}

export function isEtcdAuthEnabled(reader: StateReader): boolean {
  return authOf(reader).settings.enabled;
}

/** The permissions of a command's client at the command's position in the log. */
export function accessOf(tx: Transaction): Access {
  const tenant = tenantOf(tx, tx.principal);
  return tenant === undefined ? authOf(tx).accessOf(tx.principal) : tenantAccess(tenant);
}

export function userOf(reader: StateReader, name: ByteString): User | undefined {
  return reader.get(AUTH, userKey(name))?.value as User | undefined;
}

export function roleOf(reader: StateReader, name: ByteString): Role | undefined {
  return reader.get(AUTH, roleKey(name))?.value as Role | undefined;
}

/** All users with their names, in byte order. */
export function usersOf(reader: StateReader): [ByteString, User][] {
  return listOf(reader, userKey('')) as [ByteString, User][];
}

export function rolesOf(reader: StateReader): [ByteString, Role][] {
  return listOf(reader, roleKey('')) as [ByteString, Role][];
}

function listOf(reader: StateReader, prefix: ByteString): [ByteString, AuthRecord][] {
  const found: [ByteString, AuthRecord][] = [];
  reader.range(AUTH, prefix, prefixEnd(prefix), (key, { value }) => {
    found.push([key.slice(prefix.length), value]);
    return undefined;
  });
  return found;
}
