import {
  ANONYMOUS,
  type BinaryReader,
  type BinaryWriter,
  type ByteString,
  type Principal,
} from '@lockstep/model';
import type {
  KeyspaceDefinition,
  KeyspaceIndex,
  LiveRecord,
  StateReader,
} from '@lockstep/state-machine';
import { tenantOf } from '@lockstep/tenants';
import { USERS_TABLE } from '../state/keyspace-numbers.ts';
import { Access, isUnlimited, type Permissions } from './access.ts';
import { TenantAccess } from './tenant-access.ts';
import { modifyUser, NEW_USER, type User } from './user.ts';

/** A user, stored as the modifiers that ACL LIST shows. */
export interface UserRecord {
  /** Commands carry this number. A user that is deleted and recreated gets a new one. */
  readonly principal: Principal;
  readonly modifiers: readonly ByteString[];
}

/** The member itself, for commands that no client asked for. */
export const MEMBER: Principal = 1;
/** The default user, after AUTH or on a connection that needed no password. */
export const DEFAULT_PRINCIPAL: Principal = 2;
export const DEFAULT_NAME: ByteString = 'default';
/** This key's record is not a user. It holds the highest principal issued. */
export const COUNTER_KEY: ByteString = '';

/** The default user until ACL SETUSER changes it. */
const OPEN_USER: User = ['on', 'nopass', 'allkeys', 'allchannels', 'allcommands'].reduce(
  modifyUser,
  NEW_USER,
);

const NOBODY = new Access([]);

/** Looks up users by name, and permissions by principal. */
class UserIndex implements KeyspaceIndex<UserRecord> {
  readonly #names = new Map<Principal, ByteString>();
  readonly #users = new Map<ByteString, User>();
  /** Filled lazily. Null means unrestricted. */
  readonly #accesses = new Map<Principal, Access | null>();

  changed(
    name: ByteString,
    before: LiveRecord<UserRecord> | undefined,
    after: LiveRecord<UserRecord> | undefined,
  ): void {
    if (name === COUNTER_KEY) return;
    if (before !== undefined) this.#names.delete(before.value.principal);
    // Clear all: changes are rare, and the default user is cached even without a record.
    this.#accesses.clear();
    this.#users.delete(name);
    if (after === undefined) return;
    this.#names.set(after.value.principal, name);
    this.#users.set(name, after.value.modifiers.reduce(modifyUser, NEW_USER));
  }

  user(name: ByteString): User | undefined {
    return this.#users.get(name) ?? (name === DEFAULT_NAME ? OPEN_USER : undefined);
  }

  /** Whether connections need no authentication. */
  get isOpen(): boolean {
    const user = this.#users.get(DEFAULT_NAME);
    return user === undefined || (user.enabled && user.nopass);
  }

  /** For Redis's own users. Returns undefined if the principal is unrestricted. */
  accessOf(principal: Principal): Access | undefined {
    if (this.#users.size === 0 || principal === MEMBER) return undefined;
    if (principal === ANONYMOUS) return this.isOpen ? this.accessOf(DEFAULT_PRINCIPAL) : NOBODY;
    const known = this.#accesses.get(principal);
    if (known !== undefined) return known ?? undefined;
    const name = principal === DEFAULT_PRINCIPAL ? DEFAULT_NAME : this.#names.get(principal);
    const user = name === undefined ? undefined : this.user(name);
    if (user === undefined) return NOBODY;
    const access = isUnlimited(user.selectors) ? null : new Access(user.selectors);
    this.#accesses.set(principal, access);
    return access ?? undefined;
  }
}

/** Users of ACL SETUSER by name. Their changes take no revision. */
export const userKeyspace: KeyspaceDefinition<UserRecord> = {
  id: USERS_TABLE,
  name: 'redis/users',
  unnumbered: true,
  conflicts: () => true,
  history: false,
  ordered: true,
  codec: {
    encode(writer: BinaryWriter, { principal, modifiers }: UserRecord): void {
      writer.varint(principal).varint(modifiers.length);
      for (const modifier of modifiers) writer.byteString(modifier);
    },
    decode(reader: BinaryReader): UserRecord {
      const principal = reader.varint();
      const modifiers: ByteString[] = [];
      for (let left = reader.varint(); left > 0; left--) modifiers.push(reader.byteString());
      return { principal, modifiers };
    },
    sizeBytes: ({ modifiers }) => modifiers.reduce((sum, text) => sum + text.length, 0),
  },
  index: () => new UserIndex(),
};

export const usersOf = (reader: StateReader): UserIndex => reader.index<UserIndex>(userKeyspace);

/** Returns undefined if the principal is unrestricted. */
export function permissionsOf(
  reader: StateReader,
  principal: Principal,
  db: number,
): Permissions | undefined {
  const tenant = tenantOf(reader, principal);
  return tenant === undefined
    ? usersOf(reader).accessOf(principal)
    : new TenantAccess(tenant, db, reader.featureLevel);
}

/** Whether unauthenticated clients are unrestricted. */
export function isRedisOpen(reader: StateReader): boolean {
  return usersOf(reader).accessOf(ANONYMOUS) === undefined;
}

/** Whether the `default` user is restricted, but needs no password. */
export const hasRedisGuests = (reader: StateReader): boolean =>
  usersOf(reader).isOpen && !isRedisOpen(reader);

/** Returns ANONYMOUS for a user that does not exist. */
export function principalOf(reader: StateReader, name: ByteString): Principal {
  if (name === DEFAULT_NAME) return DEFAULT_PRINCIPAL;
  return reader.get(userKeyspace, name)?.value.principal ?? ANONYMOUS;
}

export const hasRedisUsers = (reader: StateReader): boolean => reader.size(userKeyspace) > 0;
