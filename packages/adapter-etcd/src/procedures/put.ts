import { LeaseKind, NO_LEASE } from '@lockstep/model';
import type { Procedure, StateReader, Transaction } from '@lockstep/state-machine';
import type { Access } from '../state/auth/access.ts';
import { accessOf } from '../state/auth/keyspaces.ts';
import { leaseOf, refusePut } from '../state/auth/operation-access.ts';
import { ETCD, type EtcdRecord, etcdValue, valueBytes, valueLeaseId } from '../state/keyspace.ts';
import { admitPut } from '../state/locks/bridge-claims.ts';
import { type PutOperation, readPut } from '../state/operation.ts';
import type { EtcdErrorName } from '../wire/errors.ts';
import { type Failure, failure, ProcedureId } from './outcome.ts';

/** `previous` is the replaced record, if the client asked for it. */
export interface PutResult {
  readonly kind: 'put';
  readonly previous: EtcdRecord | undefined;
  /** Revision of the write. */
  readonly revision: number;
}

/** Keeping the value or lease needs an existing key. Check before the first write. */
export function checkKept(reader: StateReader, put: PutOperation): EtcdErrorName | undefined {
  const keeps = put.ignoreValue || put.ignoreLease;
  return keeps && reader.get(ETCD, put.key) === undefined ? 'KEY_NOT_FOUND' : undefined;
}

export function checkLease(
  access: Access,
  reader: StateReader,
  put: PutOperation,
): EtcdErrorName | undefined {
  if (put.leaseId === 0n) return undefined;
  return leaseOf(access, reader, put.leaseId) === undefined ? 'LEASE_NOT_FOUND' : undefined;
}

/** Call after `checkKept` and `checkLease`. Copies the value, a view of the log entry. */
export function applyPut(tx: Transaction, put: PutOperation): PutResult {
  const needed = put.ignoreValue || put.ignoreLease || put.previous;
  const before = needed ? tx.get(ETCD, put.key) : undefined;
  const leaseId = put.ignoreLease ? valueLeaseId(before!.value) : put.leaseId;
  const bytes = put.ignoreValue ? valueBytes(before!.value) : put.value;
  const lease = put.ignoreLease ? before!.lease : handleOf(tx, put.leaseId);
  admitPut(tx, put.key, leaseId);
  const record = tx.put(ETCD, put.key, etcdValue(bytes, leaseId), { lease });
  const previous = put.previous && tx.wanted ? before : undefined;
  return { kind: 'put', previous, revision: record.modRevision };
}

function handleOf(tx: Transaction, leaseId: bigint): number {
  if (leaseId === 0n) return NO_LEASE;
  return tx.leaseById(LeaseKind.Etcd, leaseId)!.handle;
}

export const putProcedure: Procedure<PutOperation, PutResult | Failure> = {
  id: ProcedureId.Put,
  version: 1,
  name: 'etcd.put',
  readOnly: false,
  decode: readPut,
  describe: ({ key }) => ({ keys: [key] }),
  run(tx, put) {
    // etcd looks for the lease first here, and last inside a transaction.
    const access = accessOf(tx);
    const error =
      refusePut(access, tx, put, tx) ?? checkLease(access, tx, put) ?? checkKept(tx, put);
    return error === undefined ? applyPut(tx, put) : failure(error);
  },
};
