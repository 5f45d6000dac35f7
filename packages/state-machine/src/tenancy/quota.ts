import type { TenantRights } from '../contract.ts';
import { LeaseRow } from '../store/lease-table.ts';
import { RecordChange } from '../transaction/record-change.ts';
import type { MachineTransaction } from '../transaction/transaction.ts';
import type { Account } from './account.ts';
import { namedRecordsOf, recordCharge, rowCharge } from './charges.ts';
import { extraCharge, type Ledger } from './ledger.ts';
import { type Purpose, purposeOf, SLACK_BYTES } from './purpose.ts';
import { boundsShares } from './shares.ts';

/** Releases and renewals may exceed the quota by this much. */
const RESERVE_SHARE = 0.1;
const RESERVE_BYTES_MIN = 64 * 1024;
const LEVEL_4_RESERVE_BYTES_MIN = 16 * 1024;
/** How far each kind of write may fill the reserve, so that none takes the room of the next. */
const RESERVE_PARTS: Readonly<Record<Purpose, number>> = { other: 0.25, upkeep: 0.5, release: 1 };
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
  const addsData = dataBytes > SLACK_BYTES && !deletesKey;
  if (!boundsShares(tx)) {
    const reserve = Math.max(LEVEL_4_RESERVE_BYTES_MIN, RESERVE_SHARE * limit);
    return !addsData && excess <= (leases > 0 && !deletesKey ? reserve / 2 : reserve);
  }
  const purpose = leases > 0 ? 'other' : purposeOf(tx, tenant, dataBytes);
  if (purpose === 'other' && addsData) return false;
  // Without a quota, its limit falls as other tenants grow, which must not stop its releases.
  const unclaimed = purpose === 'other' ? 0 : ledger.spaceOf(tenant, account) - limit;
  const reserve = Math.max(RESERVE_BYTES_MIN, RESERVE_SHARE * limit);
  return excess <= unclaimed + RESERVE_PARTS[purpose] * reserve;
}

function growthOf(tx: MachineTransaction, tenant: TenantRights, account: Account): Growth {
  const growth: Growth = { dataBytes: 0, leaseBytes: 0, leases: 0, deletesKey: false };
  if (tx.events.some(({ kind }) => kind === 'clear')) growth.dataBytes -= account.clearedBytes;
  for (const event of tx.events) {
    if (!(event instanceof RecordChange)) continue;
    const { keyspace, key, slot, record, previous } = event;
    if (slot.generation !== slot.generation.table.generation) continue;
    const rule = namedRecordsOf(keyspace);
    if (rule === undefined || !tenant.mayRecord('write', keyspace, key)) continue;
    growth.dataBytes += recordCharge(keyspace, key, record) - recordCharge(keyspace, key, previous);
    if (record === undefined) growth.deletesKey = true;
    if (record === slot.record) {
      growth.dataBytes += extraCharge(rule, tx, slot) - account.extraOf(slot);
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
