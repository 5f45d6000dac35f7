import type { TenantRights } from '../contract.ts';
import { LeaseRow } from '../store/lease-table.ts';
import { RecordChange } from '../transaction/record-change.ts';
import type { MachineTransaction } from '../transaction/transaction.ts';
import type { Account } from './account.ts';
import { namedRecordsOf, recordCharge, rowCharge } from './charges.ts';
import { extraCharge, type Ledger } from './ledger.ts';

/** A counter that gains a digit, or a renewal from a second connection, is not new data. */
const SLACK_BYTES = 64;
/** Releases and renewals may exceed the quota by this much, and new leases by half of it. */
const RESERVE_SHARE = 0.1;
const RESERVE_BYTES_MIN = 16 * 1024;
/** A tenant may always have this many leases, because a ZooKeeper client needs one to delete. */
const LEASES_ALWAYS = 4;

interface Growth {
  dataBytes: number;
  leaseBytes: number;
  leases: number;
  deletesKey: boolean;
}

/** Whether a tenant's transaction stays within its limits. Only its effect counts. */
export function fitsQuota(tx: MachineTransaction, tenant: TenantRights, ledger: Ledger): boolean {
  const account = ledger.settledAccountOf(tenant.id);
  if (account === undefined) return true;
  const { dataBytes, leaseBytes, leases, deletesKey } = growthOf(tx, tenant, account);
  if (leases > 0 && account.leases + leases > tenant.leasesMax) return false;
  if (dataBytes <= 0 && (leases <= 0 || account.leases + leases <= LEASES_ALWAYS)) return true;
  const limit = ledger.limitOf(tenant, account);
  const excess = account.bytes + dataBytes + leaseBytes - limit;
  if (excess <= 0) return true;
  if (dataBytes > SLACK_BYTES && !deletesKey) return false;
  const reserve = Math.max(RESERVE_BYTES_MIN, RESERVE_SHARE * limit);
  return excess <= (leases > 0 && !deletesKey ? reserve / 2 : reserve);
}

function growthOf(tx: MachineTransaction, tenant: TenantRights, account: Account): Growth {
  const growth: Growth = { dataBytes: 0, leaseBytes: 0, leases: 0, deletesKey: false };
  for (const event of tx.events) {
    if (!(event instanceof RecordChange)) continue;
    const { keyspace, key, slot, record, previous } = event;
    const rule = namedRecordsOf(keyspace);
    if (rule === undefined || !tenant.mayRecord('write', keyspace, key)) continue;
    growth.dataBytes += recordCharge(keyspace, key, record) - recordCharge(keyspace, key, previous);
    if (record === undefined) growth.deletesKey = true;
    if (rule.extraBytes !== undefined && record === slot.record) {
      growth.dataBytes += extraCharge(rule, tx, record) - account.extraOf(slot);
    }
  }
  for (const row of tx.rows) {
    const [before, after] = [account.chargeOf(row), rowCharge(row)];
    if (row instanceof LeaseRow) {
      growth.leaseBytes += after - before;
      growth.leases += Math.sign(after) - Math.sign(before);
    } else growth.dataBytes += after - before;
  }
  return growth;
}
