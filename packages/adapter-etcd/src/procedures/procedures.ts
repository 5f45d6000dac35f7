import { LeaseKind } from '@lockstep/model';
import type { AnyProcedure, Extension } from '@lockstep/state-machine';
import { tenantsExtension } from '@lockstep/tenants';
import { ALARMS } from '../state/alarms.ts';
import { AUTH, TOKENS } from '../state/auth/keyspaces.ts';
import { ETCD } from '../state/keyspace.ts';
import { etcdPlace } from '../state/locks/bridge.ts';
import type { Operation, TxnOperation } from '../state/operation.ts';
import {
  autoCompactionPeriod,
  autoCompactionRevisions,
  downgradeTarget,
} from '../state/options.ts';
import { settingReader } from '../state/setting-reader.ts';
import { alarmProcedure, heedingAlarms } from './alarm.ts';
import { authDisableProcedure, authEnableProcedure } from './auth-change.ts';
import { roleProcedures } from './auth-roles.ts';
import { tokenIssueProcedure, tokenRenewProcedure } from './auth-tokens.ts';
import { userProcedures } from './auth-users.ts';
import { autoCompactProcedure, compactProcedure } from './compact.ts';
import { deleteRangeProcedure } from './delete-range.ts';
import { forcedRelease } from './forced-release.ts';
import { joinProcedure } from './join.ts';
import { leaseGrantProcedure, leaseRevokeProcedure } from './lease.ts';
import { keepClusterIdProcedure, sharePasswordsProcedure } from './move.ts';
import { putProcedure } from './put.ts';
import { txnProcedure } from './txn.ts';

/** As in etcd, a put in either branch is enough, whichever branch is taken. */
function putsSomething({ success, failure }: TxnOperation): boolean {
  return success.some(puts) || failure.some(puts);
}

const puts = (operation: Operation): boolean =>
  operation.kind === 'put' || (operation.kind === 'txn' && putsSomething(operation));

const etcdProcedures: readonly AnyProcedure[] = [
  heedingAlarms(putProcedure, () => true),
  heedingAlarms(deleteRangeProcedure, () => false),
  heedingAlarms(txnProcedure, putsSomething),
  heedingAlarms(joinProcedure, () => true),
  heedingAlarms(compactProcedure, () => false),
  heedingAlarms(autoCompactProcedure, () => false),
  heedingAlarms(leaseGrantProcedure, () => true),
  heedingAlarms(leaseRevokeProcedure, () => false),
  forcedRelease,
  alarmProcedure,
  tokenIssueProcedure,
  tokenRenewProcedure,
  authEnableProcedure,
  authDisableProcedure,
  keepClusterIdProcedure,
  sharePasswordsProcedure,
  ...userProcedures,
  ...roleProcedures,
];

export const etcdExtension: Extension = {
  name: 'etcd',
  uses: [tenantsExtension],
  keyspaces: [ETCD, AUTH, TOKENS, ALARMS],
  procedures: etcdProcedures,
  places: [etcdPlace],
  settings: new Map([[ETCD, settingReader]]),
  leaseKinds: [{ kind: LeaseKind.Etcd, graceAfterElection: true, endsWithIncarnation: false }],
  options: [autoCompactionRevisions, autoCompactionPeriod, downgradeTarget],
};
