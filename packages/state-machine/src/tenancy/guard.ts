// Decides whether a tenant's transaction may commit. What has no rule here is refused.
import type { AnyKeyspace, TenantRights } from '../contract.ts';
import type { SystemRow } from '../records/checkpoint-rows.ts';
import { LockNoteRow } from '../records/lock-note.ts';
import { WaiterRow } from '../records/wait-queue.ts';
import { FenceRow } from '../store/fence-table.ts';
import { LeaseDeadlineRow, LeaseRow } from '../store/lease-table.ts';
import { RecordChange } from '../transaction/record-change.ts';
import type { MachineTransaction } from '../transaction/transaction.ts';
import { nameOfRow } from './charges.ts';
import type { Ledger } from './ledger.ts';

/** Whether the procedure changed only what the tenant owns. Call it before waiters are served. */
export function staysWithin(tx: MachineTransaction, tenant: TenantRights, ledger: Ledger): boolean {
  if (tx.hasCompacted) return false;
  const { events } = tx;
  for (let at = 0; at < events.length; at++) {
    const event = events[at]!;
    if (event.kind === 'clear' && !mayClear(tenant, event.keyspace)) return false;
    // The end of its own lease does only what the lease's expiry would do.
    if (event instanceof RecordChange && !mayChange(tx, tenant, event) && !tx.followsLeaseEnd(at)) {
      return false;
    }
  }
  return tx.rows.every((row) => mayChangeRow(tenant, row, ledger));
}

const mayClear = ({ database }: TenantRights, { tenants: rule }: AnyKeyspace): boolean =>
  rule === 'shared' || (database !== undefined && rule?.database === database);

function mayChange(tx: MachineTransaction, tenant: TenantRights, change: RecordChange): boolean {
  const { keyspace, key, record, previous } = change;
  const rule = keyspace.tenants;
  if (rule === undefined) return false;
  if (record !== undefined && record.lease !== 0 && record.lease !== previous?.lease) {
    // A lease that has ended since is checked by its row.
    const lease = tx.lease(record.lease);
    if (lease !== undefined && lease.tenant !== tenant.id) return false;
  }
  if (rule === 'shared' || tenant.mayRecord('write', keyspace, key)) return true;
  return rule.isBookkeeping?.(change) === true;
}

function mayChangeRow(tenant: TenantRights, row: SystemRow, ledger: Ledger): boolean {
  if (row instanceof LeaseRow) return row.tenant === tenant.id;
  if (row instanceof LeaseDeadlineRow) return row.lease.tenant === tenant.id;
  if (row instanceof LockNoteRow) return tenant.mayRecord('write', row.space.definition, row.key);
  // A key's owner pays for its waiters, so a read-only prefix is not enough.
  if (row instanceof WaiterRow) {
    return row.keys.every((key) => tenant.mayRecord('write', row.keyspace, key));
  }
  const named = row instanceof FenceRow ? nameOfRow(row, ledger.fenceSpace) : undefined;
  return named !== undefined && tenant.may('write', named.space, named.name, named.database);
}
