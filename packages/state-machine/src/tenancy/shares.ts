// What adapters need to bound the keyspaces that tenants share. See docs/decisions/0018-tenants.md.
import type { LeaseHandle, WallTimeMs } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import type { AnyKeyspace, StateReader, TenantId, Transaction } from '../contract.ts';
import { recordMemory } from '../records/memory-cost.ts';
import type { MachineTransaction } from '../transaction/transaction.ts';
import type { Pressure } from './account.ts';
import type { Ledger } from './ledger.ts';

/** Of the space for tenants. That is 1 % of the cluster's. */
const CACHE_SHARE = 1 / 80;

const ledgerOf = ({ tenants }: StateReader): Ledger | undefined => tenants as Ledger | undefined;

/** Whether apply bounds what tenants share. */
export const boundsShares = (reader: StateReader): boolean =>
  reader.featureLevel >= SINCE.tenantShares && (reader.tenants?.directory.size ?? 0) > 0;

/** The limit for a shared keyspace whose records can be dropped. Infinity without tenants. */
export const cacheBytesMax = (reader: StateReader): number =>
  boundsShares(reader) ? CACHE_SHARE * reader.tenants!.capacityBytes : Number.POSITIVE_INFINITY;

/** Whether space that no quota counts must be given back. */
export const isTight = (reader: StateReader): boolean => ledgerOf(reader)?.isTight === true;

export const unclaimedBytes = (reader: StateReader): number =>
  ledgerOf(reader)?.unclaimedBytes ?? 0;

/** As of the last commit. */
export const keyspaceMemory = (tx: Transaction, keyspace: AnyKeyspace): number =>
  (tx as MachineTransaction).store.table(keyspace).generation.memoryBytes;

/** Charges a tenant's new lease for the shared records that the transaction has put so far. */
export function chargeToLease(transaction: Transaction, handle: LeaseHandle): void {
  const tx = transaction as MachineTransaction;
  if (tx.tenant === undefined || !boundsShares(tx)) return;
  tx.store.leases.get(handle)!.extraBytes = tx
    .changes()
    .filter(({ keyspace }) => keyspace.tenants === 'shared')
    .reduce((sum, { keyspace, key, record }) => sum + recordMemory(keyspace, key, record), 0);
}

/** Remembers for `doctor` that a tenant has filled something shared. It is not replicated. */
export function notePressure(reader: StateReader, tenant: TenantId, what: Pressure): void {
  ledgerOf(reader)?.settledAccountOf(tenant)?.pressures.set(what, reader.wall);
}

export const pressuresOf = (reader: StateReader, id: TenantId): Iterable<[Pressure, WallTimeMs]> =>
  ledgerOf(reader)?.settledAccountOf(id)?.pressures ?? [];
