import { type ByteString, countWork, invariant, SINCE } from '@lockstep/model';
import {
  BudgetExceeded,
  confirmKey,
  FENCED_WRITE,
  type Procedure,
  type StateReader,
  TRANSACTION_STEPS_OPTION,
  type Transaction,
} from '@lockstep/state-machine';
import type { Access } from '../state/auth/access.ts';
import { accessOf } from '../state/auth/keyspaces.ts';
import { refuseTxn } from '../state/auth/operation-access.ts';
import { ETCD, valueLeaseId, valueLength } from '../state/keyspace.ts';
import { mayBeLockKey } from '../state/locks/recognize.ts';
import {
  CompareResult,
  CompareTarget,
  type DeleteOperation,
  type Operation,
  type PutOperation,
  type RangeOperation,
  readTxn,
  type TxnOperation,
} from '../state/operation.ts';
import { type Selection, select } from '../state/selection.ts';
import { bytesCost, COST, FreeScans, ReadWork, type Work } from '../state/work.ts';
import type { EtcdErrorName } from '../wire/errors.ts';
import { contains, type KeyRange, keyRange } from '../wire/key-range.ts';
import { allHold } from './compare.ts';
import { applyDelete, type DeleteResult } from './delete-range.ts';
import { type Failure, failure, ProcedureId } from './outcome.ts';
import { applyPut, checkKept, checkLease, type PutResult } from './put.ts';

/** The result of one executed operation, with the store revision that it saw or made. */
export type OperationResult =
  | { readonly kind: 'range'; readonly selection: Selection }
  | {
      readonly kind: 'put';
      readonly key: ByteString;
      readonly put: PutResult;
      readonly revision: number;
    }
  | { readonly kind: 'delete'; readonly delete: DeleteResult; readonly revision: number }
  | TxnResult;

export interface TxnResult {
  readonly kind: 'txn';
  readonly succeeded: boolean;
  readonly results: readonly OperationResult[];
}

/** The branch to run at each level, chosen before anything is written. */
interface Plan {
  readonly kind: 'plan';
  readonly succeeded: boolean;
  readonly steps: readonly (Step | Plan)[];
}

/** All comparisons, including nested ones, see the state before the transaction. */
function choose(reader: StateReader, txn: TxnOperation, work: Work): Plan {
  const succeeded = allHold(reader, txn.comparisons, work);
  const branch = succeeded ? txn.success : txn.failure;
  const steps = branch.every(isStep) ? branch : chooseNested(reader, branch, work);
  return { kind: 'plan', succeeded, steps };
}

type Step = Exclude<Operation, TxnOperation>;

const isStep = (operation: Operation): operation is Step => operation.kind !== 'txn';

const chooseNested = (
  reader: StateReader,
  branch: readonly Operation[],
  work: Work,
): Plan['steps'] => branch.map((step) => (isStep(step) ? step : choose(reader, step, work)));

/** The first error in the chosen branches, if any. Puts are checked before reads. */
function check(
  access: Access,
  reader: StateReader,
  plan: Plan,
  work: Work,
): EtcdErrorName | undefined {
  return checkWrites(access, reader, plan, [], work) ?? checkReads(reader, plan);
}

/**
 * A put that keeps the value or lease needs a key that no earlier step has deleted. The cost of all
 * writes is charged here, before the first of them runs.
 */
function checkWrites(
  access: Access,
  reader: StateReader,
  plan: Plan,
  deleted: KeyRange[],
  work: Work,
): EtcdErrorName | undefined {
  let error: EtcdErrorName | undefined;
  for (const step of plan.steps) {
    if (step.kind === 'put') error = checkPut(access, reader, step, deleted, work);
    else if (step.kind === 'plan') error = checkWrites(access, reader, step, deleted, work);
    else if (step.kind === 'delete') {
      work.beginScan?.();
      spendDeletion(reader, step, work);
      work.endScan?.();
      deleted.push(keyRange(step.key, step.rangeEnd));
    }
    if (error !== undefined) break;
  }
  return error;
}

/** `--max-txn-ops` bounds the number of writes, so only the scheduler has to count them. */
function spendOnWrite(reader: StateReader, work: Work): void {
  if (reader.featureLevel >= SINCE.etcdFreeWrites) countWork(COST.put / 2);
  else work.spend(COST.put);
}

function checkPut(
  access: Access,
  reader: StateReader,
  step: PutOperation,
  deleted: readonly KeyRange[],
  work: Work,
): EtcdErrorName | undefined {
  spendOnWrite(reader, work);
  if (step.previous) work.spend(previousCost(reader, step.key));
  const keeps = step.ignoreValue || step.ignoreLease;
  if (keeps) work.spend(deleted.length);
  if (keeps && deleted.some((range) => contains(range, step.key))) return 'KEY_NOT_FOUND';
  return checkKept(reader, step) ?? checkLease(access, reader, step);
}

function previousCost(reader: StateReader, key: ByteString): number {
  const record = reader.get(ETCD, key);
  return record === undefined ? 0 : bytesCost(valueLength(record));
}

function spendDeletion(reader: StateReader, step: DeleteOperation, work: Work): void {
  const { from, to, single } = keyRange(step.key, step.rangeEnd);
  spendOnWrite(reader, work);
  if (single) {
    if (step.previous) work.spend(previousCost(reader, from));
    return;
  }
  if (to !== undefined && to <= from) return;
  reader.range(ETCD, from, to, (_key, record) => {
    work.spend(COST.deletion + (step.previous ? bytesCost(valueLength(record)) : 0));
    return undefined;
  });
}

function checkReads(reader: StateReader, plan: Plan): EtcdErrorName | undefined {
  let error: EtcdErrorName | undefined;
  for (const step of plan.steps) {
    if (step.kind === 'range') error ??= checkRevision(reader, step);
    else if (step.kind === 'plan') error ??= checkReads(reader, step);
  }
  return error;
}

/** Inside a transaction, a negative revision is reported as compacted. */
function checkRevision(reader: StateReader, range: RangeOperation): EtcdErrorName | undefined {
  const { revision } = range;
  if (revision > reader.revision) return 'FUTURE_REVISION';
  if (revision !== 0 && revision < Math.max(1, reader.compactedRevision(ETCD))) return 'COMPACTED';
  return undefined;
}

const mayScan = ({ kind }: Step | Plan): boolean => kind === 'range' || kind === 'plan';

class Execution {
  readonly #reader: StateReader;
  readonly #tx: Transaction | undefined;
  readonly #work: Work;
  readonly #before: number;
  /** The store revision that operations see. It advances once, with the first write. */
  #revision: number;

  constructor(reader: StateReader, tx: Transaction | undefined, work: Work) {
    this.#reader = reader;
    this.#tx = tx;
    this.#work = work;
    this.#before = reader.revision;
    this.#revision = this.#before;
  }

  run({ succeeded, steps }: Plan, isWhole = true): TxnResult {
    const results = new Array<OperationResult>(
      steps.length - Number(isWhole && this.#skipsLast(steps)),
    );
    for (let at = 0; at < results.length; at++) results[at] = this.#step(steps[at]!);
    return { kind: 'txn', succeeded, results };
  }

  /**
   * A lock's transaction ends by reading its queue. On the members where no client waits, such a
   * read matters only if it counts against the budget.
   */
  #skipsLast(steps: Plan['steps']): boolean {
    if (this.#tx?.wanted !== false || steps.at(-1)?.kind !== 'range') return false;
    return this.#work.isNextScanFree === true && steps.findIndex(mayScan) === steps.length - 1;
  }

  #step(step: Step | Plan): OperationResult {
    if (step.kind === 'plan') return this.run(step, false);
    if (step.kind === 'range') return { kind: 'range', selection: this.#select(step) };
    const tx = this.#tx;
    invariant(tx !== undefined, 'a read-only transaction holds a write');
    if (step.kind === 'put') {
      const put = applyPut(tx, step);
      this.#revision = put.revision;
      return { kind: 'put', key: step.key, put, revision: put.revision };
    }
    const written = tx.nextRevision;
    const result = applyDelete(tx, step);
    if (result.deleted > 0) this.#revision = written;
    return { kind: 'delete', delete: result, revision: this.#revision };
  }

  /** Revision 0 sees this transaction's earlier writes. An explicit revision does not. */
  #select(range: RangeOperation): Selection {
    const unwritten = this.#revision === this.#before;
    const now = range.revision === 0 || (unwritten && range.revision === this.#before);
    const mode = { now, work: this.#work, wanted: this.#tx?.wanted ?? true };
    this.#work.beginScan?.();
    const selection = select(this.#reader, range, this.#revision, mode);
    this.#work.endScan?.();
    return selection;
  }
}

/** Runs a read-only transaction on applied state, outside the log. */
export function readTransaction(
  reader: StateReader,
  txn: TxnOperation,
  access: Access,
): TxnResult | Failure {
  const work = new FreeScans(new ReadWork(reader.option(TRANSACTION_STEPS_OPTION)));
  try {
    const refusal = refuseTxn(access, reader, txn, work);
    if (refusal !== undefined) return failure(refusal);
    const plan = choose(reader, txn, work);
    const error = check(access, reader, plan, work);
    return error === undefined ? new Execution(reader, undefined, work).run(plan) : failure(error);
  } catch (error) {
    if (!(error instanceof BudgetExceeded)) throw error;
    return failure('OVER_BUDGET');
  }
}

/** Whether a write depended on a lock that its client has lost, as with `Mutex.IsOwner()`. */
function isFenced(reader: StateReader, { comparisons, success }: TxnOperation): boolean {
  const lost = comparisons.find(
    ({ key, target, result, operand }) =>
      target === CompareTarget.Create &&
      result === CompareResult.Equal &&
      operand !== 0 &&
      mayBeLockKey(key) &&
      reader.get(ETCD, key)?.createRevision !== operand,
  );
  // Resigning an election only deletes the lock's own key.
  const writes = (step: Operation): boolean =>
    step.kind !== 'range' && (step.kind !== 'delete' || step.key !== lost?.key);
  return lost !== undefined && success.some(writes);
}

/** A lock recipe that finds the key of its own lease goes on with that key, and writes nothing. */
function confirmOwnKeys(tx: Transaction, { success }: TxnOperation): void {
  for (const step of success) {
    if (step.kind !== 'put' || step.leaseId === 0n) continue;
    const record = tx.get(ETCD, step.key);
    if (record && valueLeaseId(record.value) === step.leaseId) confirmKey(tx, ETCD, step.key);
  }
}

const keysIn = ({ success, failure, comparisons }: TxnOperation): string[] =>
  [...success, ...failure, ...comparisons].flatMap((one) => ('key' in one ? one.key : keysIn(one)));

export const txnProcedure: Procedure<TxnOperation, TxnResult | Failure> = {
  id: ProcedureId.Txn,
  version: 1,
  name: 'etcd.txn',
  readOnly: false,
  decode: readTxn,
  describe: (txn) => ({ keys: keysIn(txn) }),
  run(tx, txn) {
    const access = accessOf(tx);
    const refusal = refuseTxn(access, tx, txn, tx);
    if (refusal !== undefined) return failure(refusal);
    const work = tx.featureLevel >= SINCE.etcdFreeScans ? new FreeScans(tx) : tx;
    const plan = choose(tx, txn, work);
    const error = check(access, tx, plan, work);
    if (!plan.succeeded) confirmOwnKeys(tx, txn);
    if (!plan.succeeded && isFenced(tx, txn)) tx.emit(FENCED_WRITE, 'etcd');
    return error === undefined ? new Execution(tx, tx, work).run(plan) : failure(error);
  },
};
