import type { BinaryReader, Principal } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import type { Procedure, Transaction } from '@lockstep/state-machine';
import { AUTH, accessOf, authOf, TOKENS, userOf } from '../state/auth/keyspaces.ts';
import { type AuthSettings, ROOT, SETTINGS_KEY } from '../state/auth/records.ts';
import type { EtcdErrorName } from '../wire/errors.ts';
import { type Failure, failure, ProcedureId } from './outcome.ts';

export interface AuthChanged {
  readonly kind: 'auth';
}

/**
 * A change of users, roles or settings, which needs root while authentication is on. `change`
 * either returns an error without writing, or writes and takes the next auth revision.
 */
export function authChange<A>(
  id: number,
  name: string,
  decode: (reader: BinaryReader) => A,
  change: (tx: Transaction, args: A) => EtcdErrorName | undefined,
): Procedure<A, AuthChanged | Failure> {
  return {
    id,
    version: 1,
    name: `etcd.${name}`,
    readOnly: false,
    since: SINCE.etcdAuth,
    decode,
    run(tx, args) {
      const error = accessOf(tx).root() ?? change(tx, args);
      return error === undefined ? { kind: 'auth' } : failure(error);
    },
  };
}

/** Takes the next auth revision, which invalidates JWTs with an older one. */
export function countChange(tx: Transaction, also: Partial<AuthSettings> = {}): void {
  const { settings } = authOf(tx);
  const revision = settings.revision + 1;
  tx.put(AUTH, SETTINGS_KEY, { ...settings, revision, ...also });
}

/** Takes the next auth revision, and allocates a principal that was never used. */
export function newPrincipal(tx: Transaction): Principal {
  const lastPrincipal = authOf(tx).settings.lastPrincipal + 1;
  countChange(tx, { lastPrincipal });
  return lastPrincipal;
}

const nothing = (): undefined => undefined;

/** Takes no auth revision, as in etcd. */
export const authEnableProcedure = authChange(
  ProcedureId.AuthEnable,
  'auth-enable',
  nothing,
  (tx) => {
    const { settings } = authOf(tx);
    if (settings.enabled) return undefined;
    const root = userOf(tx, ROOT);
    if (root === undefined) return 'ROOT_USER_MISSING';
    if (!root.roles.includes(ROOT)) return 'ROOT_ROLE_MISSING';
    tx.put(AUTH, SETTINGS_KEY, { ...settings, enabled: true });
    return undefined;
  },
);

/** Invalidates all tokens. */
export const authDisableProcedure = authChange(
  ProcedureId.AuthDisable,
  'auth-disable',
  nothing,
  (tx) => {
    if (!authOf(tx).settings.enabled) return undefined;
    countChange(tx, { enabled: false });
    tx.clear(TOKENS);
    return undefined;
  },
);
