import { ANONYMOUS, type ByteString, type Principal } from '@lockstep/model';
import type { KeyspaceIndex, LiveRecord } from '@lockstep/state-machine';
import { keyRange } from '../../wire/key-range.ts';
import { type Access, limited, refused, UNLIMITED } from './access.ts';
import { Grants } from './grants.ts';
import {
  type AuthRecord,
  type AuthSettings,
  INITIAL_SETTINGS,
  MEMBER,
  type Permission,
  PermissionType,
  ROOT,
  type Role,
  roleKey,
  SETTINGS_KEY,
  type User,
} from './records.ts';

const NOBODY = refused('USER_EMPTY');
/** The user was deleted or has a new password. On this error, clients authenticate and retry. */
const OUTDATED = refused('AUTH_OLD_REVISION');

/** Indexes users, roles and settings, to look up a principal's permissions. */
export class AuthIndex implements KeyspaceIndex<AuthRecord> {
  settings: AuthSettings = INITIAL_SETTINGS;
  readonly #roles = new Map<ByteString, Role>();
  readonly #users = new Map<Principal, User>();
  /** A cache that every change clears. */
  readonly #accesses = new Map<Principal, Access>();

  changed(
    key: ByteString,
    before: LiveRecord<AuthRecord> | undefined,
    after: LiveRecord<AuthRecord> | undefined,
  ): void {
    this.#accesses.clear();
    if (key === SETTINGS_KEY) {
      this.settings = (after?.value as AuthSettings | undefined) ?? INITIAL_SETTINGS;
      return;
    }
    if (before?.value.kind === 'user') this.#users.delete(before.value.principal);
    if (before?.value.kind === 'role') this.#roles.delete(key);
    if (after?.value.kind === 'user') this.#users.set(after.value.principal, after.value);
    if (after?.value.kind === 'role') this.#roles.set(key, after.value);
  }

  /** Undefined if the user was deleted or has a new password. */
  user(principal: Principal): User | undefined {
    return this.#users.get(principal);
  }

  accessOf(principal: Principal): Access {
    if (!this.settings.enabled || principal === MEMBER) return UNLIMITED;
    if (principal === ANONYMOUS) return NOBODY;
    const known = this.#accesses.get(principal);
    if (known !== undefined) return known;
    const user = this.#users.get(principal);
    if (user === undefined) return OUTDATED;
    const access = this.#workOut(user);
    this.#accesses.set(principal, access);
    return access;
  }

  #workOut({ roles }: User): Access {
    if (roles.includes(ROOT)) return UNLIMITED;
    const granted = roles.flatMap((role) => this.#roles.get(roleKey(role))?.permissions ?? []);
    return limited(grants(granted, PermissionType.Read), grants(granted, PermissionType.Write));
  }
}

/** The ranges granted with the wanted type or with ReadWrite. */
function grants(permissions: readonly Permission[], wanted: number): Grants {
  const granted = permissions.filter(
    ({ type }) => type === wanted || type === PermissionType.ReadWrite,
  );
  return new Grants(granted.map(({ key, rangeEnd }) => keyRange(key, rangeEnd)));
}
