import type { ByteString } from '@lockstep/model';
import type {
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  RequestOp,
  TxnRequest,
} from '../gen/rpc.ts';
import { IntervalTree } from '../local/interval-tree.ts';
import type { EtcdErrorName } from '../wire/errors.ts';
import { isEmptyRange, type KeyRange, keyRange } from '../wire/key-range.ts';

/**
 * Static checks of requests, before anything is proposed. Each returns an error's name or
 * undefined. The order matters: clients must see the first error that etcd would report.
 */

export function checkRange(request: RangeRequest): EtcdErrorName | undefined {
  if (request.key.length === 0) return 'KEY_NOT_PROVIDED';
  const order: number = request.sortOrder;
  const target: number = request.sortTarget;
  if (order < 0 || order > 2 || target < 0 || target > 4) return 'INVALID_SORT_OPTION';
  return undefined;
}

export function checkPut(request: PutRequest): EtcdErrorName | undefined {
  if (request.key.length === 0) return 'KEY_NOT_PROVIDED';
  if (request.ignoreValue && request.value.length !== 0) return 'VALUE_PROVIDED';
  if (request.ignoreLease && request.lease !== 0n) return 'LEASE_PROVIDED';
  return undefined;
}

export function checkDelete(request: DeleteRangeRequest): EtcdErrorName | undefined {
  return request.key.length === 0 ? 'KEY_NOT_PROVIDED' : undefined;
}

/** All static rules of a transaction; `operationsMax` bounds the longest list of each level. */
export function checkTxn(request: TxnRequest, operationsMax: number): EtcdErrorName | undefined {
  const error = checkShape(request, operationsMax);
  if (error !== undefined) return error;
  if (!mayConflict(request.success) && !mayConflict(request.failure)) return undefined;
  // etcd limits only each level, but nested levels multiply, so bound the total work too.
  const effort: Effort = { left: Math.max(FOOTPRINT_EFFORT_MAX, 2 * operationsMax) };
  return footprint(request.success, effort).error ?? footprint(request.failure, effort).error;
}

/** A duplicate key takes two writes. */
function mayConflict(branch: readonly RequestOp[]): boolean {
  let writes = 0;
  for (const { requestPut, requestDeleteRange, requestTxn } of branch) {
    if (requestTxn !== undefined) return true;
    if (requestPut !== undefined) writes += 1;
    if (requestDeleteRange !== undefined) writes += 1;
  }
  return writes > 1;
}

/** Keys and ranges that the duplicate-key check may visit, summed over all levels. */
const FOOTPRINT_EFFORT_MAX = 50_000;

interface Effort {
  left: number;
}

function checkShape(request: TxnRequest, operationsMax: number): EtcdErrorName | undefined {
  const { compare, success, failure } = request;
  const longest = Math.max(compare.length, success.length, failure.length);
  if (longest > operationsMax) return 'TOO_MANY_OPERATIONS';
  for (const { key } of compare) if (key.length === 0) return 'KEY_NOT_PROVIDED';
  // A nested transaction gets what its parent has left of the limit.
  const left = operationsMax - longest;
  return checkBranch(success, left) ?? checkBranch(failure, left);
}

function checkBranch(branch: RequestOp[], operationsMax: number): EtcdErrorName | undefined {
  for (const operation of branch) {
    const error = checkOperation(operation, operationsMax);
    if (error !== undefined) return error;
  }
  return undefined;
}

function checkOperation(operation: RequestOp, operationsMax: number): EtcdErrorName | undefined {
  if (operation.requestRange !== undefined) return checkRange(operation.requestRange);
  if (operation.requestPut !== undefined) return checkPut(operation.requestPut);
  if (operation.requestDeleteRange !== undefined) return checkDelete(operation.requestDeleteRange);
  if (operation.requestTxn !== undefined) return checkShape(operation.requestTxn, operationsMax);
  return 'KEY_NOT_FOUND';
}

/** The keys a branch may write, nested transactions included; incomplete after an error. */
class Footprint {
  readonly puts = new Set<ByteString>();
  readonly deletes = new IntervalTree<KeyRange>();
  error: EtcdErrorName | undefined;
  readonly #effort: Effort;

  constructor(effort: Effort) {
    this.#effort = effort;
  }

  addDelete(range: KeyRange): void {
    if (!this.#mayGoOn() || isEmptyRange(range)) return;
    this.deletes.insert(range.from, range.to, range);
  }

  addPut(key: ByteString): void {
    if (!this.#mayGoOn()) return;
    if (this.puts.has(key) || this.deletes.covers(key)) this.error = 'DUPLICATE_KEY';
    this.puts.add(key);
  }

  /** The two branches exclude each other, so they may put the same key. */
  addNested({ success, failure }: TxnRequest): void {
    const first = footprint(success, this.#effort);
    const second = footprint(failure, this.#effort);
    this.error ??= first.error ?? second.error;
    for (const key of first.puts) this.addPut(key);
    for (const key of second.puts) if (!first.puts.has(key)) this.addPut(key);
    for (const { deletes } of [first, second]) {
      deletes.forEach((range) => void this.addDelete(range));
    }
  }

  #mayGoOn(): boolean {
    this.#effort.left -= 1;
    if (this.#effort.left < 0) this.error ??= 'TOO_MANY_OPERATIONS';
    return this.error === undefined;
  }
}

/** A branch must not put a key twice, or put a key that it deletes, at any level. */
function footprint(operations: readonly RequestOp[], effort: Effort): Footprint {
  const all = new Footprint(effort);
  for (const { requestDeleteRange: request } of operations) {
    if (request === undefined) continue;
    all.addDelete(literalRange(latin1(request.key), latin1(request.rangeEnd)));
  }
  for (const { requestTxn: request } of operations) {
    if (request !== undefined && all.error === undefined) all.addNested(request);
  }
  for (const { requestPut: request } of operations) {
    if (request !== undefined) all.addPut(latin1(request.key));
  }
  return all;
}

/**
 * As in etcd, this check takes an open end literally. No key is below `\0`, so an open-ended delete
 * conflicts with no put.
 */
function literalRange(key: ByteString, rangeEnd: ByteString): KeyRange {
  const range = keyRange(key, rangeEnd);
  return range.single ? range : { from: key, to: rangeEnd, single: false };
}

const latin1 = (bytes: Buffer): ByteString => bytes.toString('latin1');

/** True when no branch can write, so that the transaction need not enter the log. */
export function isReadOnly(request: TxnRequest): boolean {
  return everyOperation(request, isRead);
}

const isRead = ({ requestRange, requestTxn }: RequestOp): boolean =>
  requestTxn === undefined ? requestRange !== undefined : isReadOnly(requestTxn);

/** True when every read of a read-only transaction asks for local state. */
export function isSerializable(request: TxnRequest): boolean {
  return everyOperation(request, isLocalRead);
}

const isLocalRead = ({ requestRange, requestTxn }: RequestOp): boolean =>
  requestTxn === undefined ? requestRange?.serializable === true : isSerializable(requestTxn);

const everyOperation = (request: TxnRequest, test: (one: RequestOp) => boolean): boolean =>
  request.success.every(test) && request.failure.every(test);
