import { LeaseKind } from '@lockstep/model';
import type { Lease, StateReader } from '@lockstep/state-machine';
import type { EtcdErrorName } from '../../wire/errors.ts';
import { keyRange } from '../../wire/key-range.ts';
import type { DeleteOperation, Operation, PutOperation, TxnOperation } from '../operation.ts';
import { COST, type Work } from '../work.ts';
import type { Access } from './access.ts';

type AccessError = EtcdErrorName | undefined;

/** Attaching a key to a lease needs write permission for all of the lease's keys. */
export function refusePut(
  access: Access,
  reader: StateReader,
  put: PutOperation,
  work: Work,
): AccessError {
  if (access.unlimited) return undefined;
  const range = keyRange(put.key, '');
  return (
    access.write(range) ??
    refuseLeaseKeys(access, 'write', reader, put.leaseId, work) ??
    (put.previous ? access.read(range) : undefined)
  );
}

export function refuseDelete(access: Access, operation: DeleteOperation): AccessError {
  if (access.unlimited) return undefined;
  const range = keyRange(operation.key, operation.rangeEnd);
  return access.write(range) ?? (operation.previous ? access.read(range) : undefined);
}

/** Checks both branches, or a refusal would reveal the result of the comparisons. */
export function refuseTxn(
  access: Access,
  reader: StateReader,
  txn: TxnOperation,
  work: Work,
): AccessError {
  if (access.unlimited) return undefined;
  for (const { key, rangeEnd } of txn.comparisons) {
    work.spend(COST.lookUp);
    const refusal = access.read(keyRange(key, rangeEnd));
    if (refusal !== undefined) return refusal;
  }
  for (const operation of [...txn.success, ...txn.failure]) {
    work.spend(COST.lookUp);
    const refusal = refuseOperation(access, reader, operation, work);
    if (refusal !== undefined) return refusal;
  }
  return undefined;
}

function refuseOperation(
  access: Access,
  reader: StateReader,
  operation: Operation,
  work: Work,
): AccessError {
  switch (operation.kind) {
    case 'range':
      return access.read(keyRange(operation.key, operation.rangeEnd));
    case 'put':
      return refusePut(access, reader, operation, work);
    case 'delete':
      return refuseDelete(access, operation);
    case 'txn':
      return refuseTxn(access, reader, operation, work);
  }
}

/** To a tenant, a lease that it does not own is like one that does not exist. */
export function leaseOf(access: Access, reader: StateReader, id: bigint): Lease | undefined {
  const lease = reader.leaseById(LeaseKind.Etcd, id);
  return access.tenant === undefined || access.tenant.owns(lease) ? lease : undefined;
}

/** An etcd user needs the permission for each key of a lease. For tenants, see `leaseOf`. */
export function refuseLeaseKeys(
  access: Access,
  use: 'read' | 'write',
  reader: StateReader,
  leaseId: bigint,
  work: Work,
): AccessError {
  const refusal = access.any();
  if (refusal !== undefined || access.unlimited || leaseId === 0n) return refusal;
  if (access.tenant !== undefined) return undefined;
  const lease = reader.leaseById(LeaseKind.Etcd, leaseId);
  if (lease === undefined) return undefined;
  work.spend(lease.keyCount * COST.lookUp);
  for (const { key } of reader.leaseKeys(lease.handle)) {
    const denial = access[use](keyRange(key, ''));
    if (denial !== undefined) return denial;
  }
  return undefined;
}
