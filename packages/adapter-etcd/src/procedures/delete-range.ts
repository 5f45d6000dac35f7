import type { ByteString } from '@lockstep/model';
import type { Procedure, Transaction } from '@lockstep/state-machine';
import { confirmKey } from '@lockstep/state-machine';
import { accessOf } from '../state/auth/keyspaces.ts';
import { refuseDelete } from '../state/auth/operation-access.ts';
import { ETCD, type EtcdRecord } from '../state/keyspace.ts';
import { type DeleteOperation, readDelete } from '../state/operation.ts';
import { isEmptyRange, keyRange } from '../wire/key-range.ts';
import { type Failure, failure, ProcedureId } from './outcome.ts';

/** `previous` has the deleted records in key order, if the client asked for them. */
export interface DeleteResult {
  readonly kind: 'delete';
  readonly deleted: number;
  readonly previous: readonly { readonly key: ByteString; readonly record: EtcdRecord }[];
}

export function applyDelete(tx: Transaction, operation: DeleteOperation): DeleteResult {
  const previous: { key: ByteString; record: EtcdRecord }[] = [];
  const range = keyRange(operation.key, operation.rangeEnd);
  if (isEmptyRange(range)) return { kind: 'delete', deleted: 0, previous };
  const wanted = operation.previous && tx.wanted;
  if (range.single) {
    const record = tx.delete(ETCD, range.from);
    // An Unlock after a Lock that timed out: that Lock must not create the key afterwards.
    if (record === undefined) confirmKey(tx, ETCD, range.from);
    if (wanted && record !== undefined) previous.push({ key: range.from, record });
    return { kind: 'delete', deleted: record === undefined ? 0 : 1, previous };
  }
  const note = (key: ByteString, record: unknown): void => {
    previous.push({ key, record: record as EtcdRecord });
  };
  const deleted = wanted
    ? tx.deleteRange(ETCD, range.from, range.to, note)
    : tx.deleteRange(ETCD, range.from, range.to);
  return { kind: 'delete', deleted, previous };
}

export const deleteRangeProcedure: Procedure<DeleteOperation, DeleteResult | Failure> = {
  id: ProcedureId.DeleteRange,
  version: 1,
  name: 'etcd.delete-range',
  readOnly: false,
  decode: readDelete,
  describe: ({ key }) => ({ keys: [key] }),
  run(tx, operation) {
    const refusal = refuseDelete(accessOf(tx), operation);
    return refusal === undefined ? applyDelete(tx, operation) : failure(refusal);
  },
};
