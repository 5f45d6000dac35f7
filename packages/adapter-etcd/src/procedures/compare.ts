import { compareBytes } from '@lockstep/model';
import type { StateReader } from '@lockstep/state-machine';
import { ETCD, type EtcdRecord, valueBytes, valueLeaseId } from '../state/keyspace.ts';
import { CompareResult, CompareTarget, type Comparison } from '../state/operation.ts';
import { bytesCost, COST, type Work } from '../state/work.ts';
import { isEmptyRange, keyRange } from '../wire/key-range.ts';

export function allHold(reader: StateReader, all: readonly Comparison[], work: Work): boolean {
  for (const comparison of all) {
    work.beginScan?.();
    const isTrue = holds(reader, comparison, work);
    work.endScan?.();
    if (!isTrue) return false;
  }
  return true;
}

/** True when every key of the comparison satisfies it; an empty range counts as one absent key. */
function holds(reader: StateReader, comparison: Comparison, work: Work): boolean {
  const { key, rangeEnd, operand } = comparison;
  // Comparing values takes as long as the operand at most.
  const cost = COST.visit + (typeof operand === 'object' ? bytesCost(operand.length) : 0);
  work.spend(COST.lookUp + cost);
  if (rangeEnd === '') return satisfies(reader.get(ETCD, key), comparison);
  return holdsInRange(reader, comparison, work, cost);
}

function holdsInRange(
  reader: StateReader,
  comparison: Comparison,
  work: Work,
  cost: number,
): boolean {
  const range = keyRange(comparison.key, comparison.rangeEnd);
  let seen = false;
  let all = true;
  if (!isEmptyRange(range)) {
    reader.range(ETCD, range.from, range.to, (_key, record) => {
      seen = true;
      work.spend(cost);
      all = satisfies(record, comparison);
      return all;
    });
  }
  return seen ? all : satisfies(undefined, comparison);
}

function satisfies(record: EtcdRecord | undefined, comparison: Comparison): boolean {
  // Every comparison with the value of an absent key is false, even "not equal".
  if (comparison.target === CompareTarget.Value && record === undefined) return false;
  const order = orderOf(record, comparison);
  switch (comparison.result) {
    case CompareResult.Equal:
      return order === 0;
    case CompareResult.Greater:
      return order > 0;
    case CompareResult.Less:
      return order < 0;
    case CompareResult.NotEqual:
      return order !== 0;
    default:
      return true;
  }
}

function orderOf(record: EtcdRecord | undefined, { target, operand }: Comparison): number {
  switch (target) {
    case CompareTarget.Version:
      return (record?.version ?? 0) - (operand as number);
    case CompareTarget.Create:
      return (record?.createRevision ?? 0) - (operand as number);
    case CompareTarget.Mod:
      return (record?.modRevision ?? 0) - (operand as number);
    case CompareTarget.Value:
      return compareBytes(valueBytes(record!.value), operand as Uint8Array);
    case CompareTarget.Lease: {
      const leaseId = record === undefined ? 0n : valueLeaseId(record.value);
      return leaseId === operand ? 0 : leaseId < (operand as bigint) ? -1 : 1;
    }
    default:
      return 0;
  }
}
