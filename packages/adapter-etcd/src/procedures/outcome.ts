import { ProcedureFamily } from '@lockstep/model';
import type { EtcdErrorName } from '../wire/errors.ts';

/** Numbers of the etcd procedures; never reused. */
export const ProcedureId = {
  Put: ProcedureFamily.Etcd + 1,
  DeleteRange: ProcedureFamily.Etcd + 2,
  Txn: ProcedureFamily.Etcd + 3,
  Compact: ProcedureFamily.Etcd + 4,
  LeaseGrant: ProcedureFamily.Etcd + 5,
  LeaseRevoke: ProcedureFamily.Etcd + 6,
  ForcedRelease: ProcedureFamily.Etcd + 7,
  KeepClusterId: ProcedureFamily.Etcd + 8,
  Join: ProcedureFamily.Etcd + 9,
  AuthEnable: ProcedureFamily.Etcd + 32,
  AuthDisable: ProcedureFamily.Etcd + 33,
  TokenIssue: ProcedureFamily.Etcd + 34,
  TokenRenew: ProcedureFamily.Etcd + 35,
  UserAdd: ProcedureFamily.Etcd + 36,
  UserDelete: ProcedureFamily.Etcd + 37,
  UserChangePassword: ProcedureFamily.Etcd + 38,
  UserGrantRole: ProcedureFamily.Etcd + 39,
  UserRevokeRole: ProcedureFamily.Etcd + 40,
  RoleAdd: ProcedureFamily.Etcd + 41,
  RoleDelete: ProcedureFamily.Etcd + 42,
  RoleGrantPermission: ProcedureFamily.Etcd + 43,
  RoleRevokePermission: ProcedureFamily.Etcd + 44,
  SharePasswords: ProcedureFamily.Etcd + 45,
  Alarm: ProcedureFamily.Etcd + 0x40,
} as const;

/** A request the state refused; nothing was written. */
export interface Failure {
  readonly kind: 'failure';
  readonly error: EtcdErrorName;
}

export function failure(error: EtcdErrorName): Failure {
  return { kind: 'failure', error };
}
