import type { ByteString } from '@lockstep/model';
import type { Procedure, Transaction } from '@lockstep/state-machine';
import { confirmKey } from '@lockstep/state-machine';
import { accessOf } from '../state/auth/keyspaces.ts';
import { refuseDelete } from '../state/auth/operation-access.ts';
import { ETCD, type EtcdRecord } from '../state/keyspace.ts';
import { type DeleteOperation, readDelete } from '../state/operation.ts';
import { isEmptyRange, type KeyRange, keyRange } from '../wire/key-range.ts';
import { type Failure, failure, ProcedureId } from './outcome.ts';

/** `previous` has the deleted records in key order, if the client asked for them. */
export interface DeleteResult {
  readonly kind: 'delete';
  readonly deleted: number;
  readonly previous: readonly { readonly key: ByteString; readonly record: EtcdRecord }[];
}

const NONE: DeleteResult['previous'] = [];

export function applyDelete(tx: Transaction, operation: DeleteOperation): DeleteResult {
  const { key, rangeEnd } = operation;
  const wanted = operation.previous && tx.wanted;
  if (rangeEnd !== '') return deleteAll(tx, keyRange(key, rangeEnd), wanted);
  const record = tx.delete(ETCD, key);
  // An Unlock after a Lock that timed out: that Lock must not create the key afterwards.
  if (record === undefined) confirmKey(tx, ETCD, key);
  const previous = wanted && record !== undefined ? [{ key, record }] : NONE;
  return { kind: 'delete', deleted: record === undefined ? 0 : 1, previous };
}

function deleteAll(tx: Transaction, range: KeyRange, wanted: boolean): DeleteResult {
  const previous: { key: ByteString; record: EtcdRecord }[] = [];
  if (isEmptyRange(range)) return { kind: 'delete', deleted: 0, previous };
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
