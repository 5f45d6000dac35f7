import { BinaryReader, type Command, ProcedureFamily } from '@lockstep/model';
import { compactProcedure } from '../../../../packages/adapter-etcd/src/procedures/compact.ts';
import {
  leaseGrantProcedure,
  leaseRevokeProcedure,
} from '../../../../packages/adapter-etcd/src/procedures/lease.ts';
import { ProcedureId } from '../../../../packages/adapter-etcd/src/procedures/outcome.ts';
import {
  CompareResult,
  CompareTarget,
  type Comparison,
  type Operation,
  readDelete,
  readPut,
  readTxn,
} from '../../../../packages/adapter-etcd/src/state/operation.ts';

/** The checker's model keeps only a hash of a longer value. Its traffic writes none. */
const VALUE_BYTES_MAX = 19;

/** The clients' commands as JSON for the checker's `[]model.EtcdRequest`. */
export function persistedRequests(commands: readonly Command[]): string {
  const requests = commands.filter(({ procedure }) => procedure >= ProcedureFamily.Lock);
  // Lease ids need all 64 bits, and JSON.stringify writes no such number.
  const marked = JSON.stringify(requests.map(requestOf), (_, value) =>
    typeof value === 'bigint' ? `int64 ${value}` : value,
  );
  return marked.replaceAll(/"int64 (-?\d+)"/g, '$1');
}

function requestOf({ procedure, args }: Command): object {
  const reader = new BinaryReader(args);
  switch (procedure) {
    case ProcedureId.Put:
      return transaction([], [readPut(reader)], []);
    case ProcedureId.DeleteRange:
      return transaction([], [readDelete(reader)], []);
    case ProcedureId.Txn: {
      const { comparisons, success, failure } = readTxn(reader);
      return transaction(comparisons, success, failure);
    }
    case ProcedureId.Compact:
      return { Type: 'compact', Compact: { Revision: compactProcedure.decode(reader) } };
    case ProcedureId.LeaseGrant:
      return { Type: 'leaseGrant', LeaseGrant: { LeaseID: leaseGrantProcedure.decode(reader).id } };
    case ProcedureId.LeaseRevoke:
      return { Type: 'leaseRevoke', LeaseRevoke: { LeaseID: leaseRevokeProcedure.decode(reader) } };
    default:
      throw new Error(`the checker has no model of procedure 0x${procedure.toString(16)}`);
  }
}

function transaction(
  comparisons: readonly Comparison[],
  success: readonly Operation[],
  failure: readonly Operation[],
): object {
  const Txn = {
    Conditions: comparisons.map(conditionOf),
    OperationsOnSuccess: success.map(operationOf),
    OperationsOnFailure: failure.map(operationOf),
  };
  return { Type: 'txn', Txn };
}

function conditionOf({ target, result, key, rangeEnd, operand }: Comparison): object {
  if (result === CompareResult.Equal && rangeEnd === '') {
    if (target === CompareTarget.Mod) return { Key: key, ExpectedRevision: operand };
    if (target === CompareTarget.Version) return { Key: key, ExpectedVersion: operand };
  }
  throw new Error(`the checker has no model of this comparison of ${key}`);
}

function operationOf(operation: Operation): object {
  if (operation.kind === 'range') {
    const { key, rangeEnd, limit, keysOnly } = operation;
    const Range = { Start: key, End: rangeEnd, Limit: limit, KeysOnly: keysOnly };
    return { Type: 'range-operation', Range };
  }
  if (operation.kind === 'put' && operation.value.length <= VALUE_BYTES_MAX) {
    const Value = { Value: Buffer.from(operation.value).toString() };
    return {
      Type: 'put-operation',
      Put: { Key: operation.key, Value, LeaseID: operation.leaseId },
    };
  }
  if (operation.kind === 'delete' && operation.rangeEnd === '') {
    return { Type: 'delete-operation', Delete: { Key: operation.key } };
  }
  throw new Error(`the checker has no model of this ${operation.kind}`);
}
