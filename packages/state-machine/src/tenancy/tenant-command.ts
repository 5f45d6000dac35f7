// The steps before and after the procedure of a tenant's command.

import { ProcedureFamily } from '@lockstep/model';
import { type AnyProcedure, type CommandOutcome, TENANT_FULL } from '../contract.ts';
import type { MachineTransaction } from '../transaction/transaction.ts';
import { staysWithin } from './guard.ts';
import { outrunsCompaction, outrunsFreeing } from './history-pressure.ts';
import type { Ledger } from './ledger.ts';
import { fitsQuota } from './quota.ts';
import { boundsShares, notePressure } from './shares.ts';

const DENIED: CommandOutcome = { kind: 'void', reason: 'denied' };
const FULL: CommandOutcome = { kind: 'void', reason: 'no-space', cause: TENANT_FULL };
const CLUSTER_FULL: CommandOutcome = { kind: 'void', reason: 'no-space' };

/** Sets `tx.tenant`. Returns false, and has written nothing, if the procedure must not run. */
export function enterAs(tx: MachineTransaction, procedure: AnyProcedure, ledger?: Ledger): boolean {
  const tenant = ledger?.directory.holderOf(tx.principal);
  // The procedures of the system and of bridges are an administrator's.
  if (tenant === undefined || procedure.id < ProcedureFamily.Etcd) return false;
  const lease = tx.session && tx.store.leases.get(tx.session.lease);
  if (lease !== undefined && lease.tenant !== 0 && lease.tenant !== tenant.id) return false;
  tx.tenant = tenant;
  // A ZooKeeper session opens before its client logs in.
  if (lease?.tenant === 0 && !procedure.readOnly) ledger!.giveLease(tx, lease.handle, tenant.id);
  return true;
}

/**
 * Why the transaction must be undone. What follows the procedure, such as serving waiters and
 * updating a bridge's mirrors, is the cluster's work: it is counted, but never refused.
 */
export function refusalAfter(tx: MachineTransaction, ledger: Ledger): CommandOutcome | undefined {
  const tenant = tx.tenant!;
  tx.tenant = undefined;
  if (!staysWithin(tx, tenant, ledger)) return DENIED;
  if (!fitsQuota(tx, tenant, ledger)) return FULL;
  if (outrunsCompaction(tx)) return CLUSTER_FULL;
  if (!(boundsShares(tx) && outrunsFreeing(tx))) return undefined;
  notePressure(tx, tenant.id, 'deletions');
  return CLUSTER_FULL;
}
