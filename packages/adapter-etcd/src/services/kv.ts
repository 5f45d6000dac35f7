import { BinaryReader, BinaryWriter } from '@lockstep/model';
import type { Estimate } from '@lockstep/replica';
import { BudgetExceeded, type StateReader } from '@lockstep/state-machine';
import type {
  CompactionRequest,
  CompactionResponse,
  DeleteRangeRequest,
  DeleteRangeResponse,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  RangeStreamResponse,
  RequestOp,
  TxnRequest,
  TxnResponse,
} from '../gen/rpc.ts';
import { CommandReply, type EtcdServer } from '../local/server.ts';
import { type CompactResult, writeCompact } from '../procedures/compact.ts';
import type { DeleteResult } from '../procedures/delete-range.ts';
import { ProcedureId } from '../procedures/outcome.ts';
import type { PutResult } from '../procedures/put.ts';
import { readTransaction, type TxnResult } from '../procedures/txn.ts';
import { ETCD } from '../state/keyspace.ts';
import {
  type RangeOperation,
  rangeOperation,
  readTxn,
  writeDelete,
  writePut,
  writeTxn,
} from '../state/operation.ts';
import { needsRecords, type Selection, select } from '../state/selection.ts';
import { ReadWork } from '../state/work.ts';
import { type Call, type Done, type Output, type RpcError, rpcError } from '../wire/call.ts';
import { REPLY_BYTES_MAX } from '../wire/connection.ts';
import type { EtcdErrorName } from '../wire/errors.ts';
import { keyRange } from '../wire/key-range.ts';
import { CallAborted, inside, runSteps, type Steps } from '../wire/steps.ts';
import { estimateDelete, estimateTxn } from './estimates.ts';
import { keepsFewRows, refuseRevision, selectInSteps } from './large-range.ts';
import { answerLarge, SMALL_REPLY_BYTES } from './large-reply.ts';
import { joinsLongQueue } from './long-queue.ts';
import { longDelete, longTxn, resultBytes, rowsBytes, selectionBytes } from './long-reply.ts';
import { incomplete, withHistory } from './old-versions.ts';
import { loneRangeOf, RANGE_REPLY, type RangeReply, TXN_REPLY } from './range-reply.ts';
import { checkStream, RangeStream } from './range-stream.ts';
import { deleteResponse, putResponse, txnResponse } from './replies.ts';
import {
  checkDelete,
  checkPut,
  checkRange,
  checkTxn,
  isReadOnly,
  isSerializable,
} from './request.ts';

/** How often a physical compaction is checked. Each log entry removes only part of it. */
const REMOVAL_CHECK_MS = 20;

/** The budget of a range that is read in one step: about a millisecond. */
const ONE_STEP_COST = 25_000;
/** A transaction with more operations in a branch is expected to cost more. */
const SMALL_TXN_OPERATIONS = 8;

/** The KV service. It validates a request, then proposes or reads, without promises. */
export class KvService {
  readonly #server: EtcdServer;

  constructor(server: EtcdServer) {
    this.#server = server;
  }

  range(request: RangeRequest, call: Call, done: Done<RangeResponse>): void {
    const error = checkRange(request);
    if (error !== undefined) {
      done(rpcError(error));
      return;
    }
    this.#readRange(request, RANGE_REPLY, call, done);
  }

  #readRange<T>(request: RangeRequest, reply: RangeReply<T>, call: Call, done: Done<T>): void {
    const server = this.#server;
    const operation = rangeOperation(request);
    const answer = (selection: Selection): void => {
      const header = server.header(selection.revision);
      const bytes = selectionBytes(selection);
      if (bytes <= SMALL_REPLY_BYTES) done(undefined, reply.small(header, selection));
      else answerLarge(server, call, bytes, reply.long(header, selection), done);
    };
    this.#read(kindOfRange(request), request.serializable, call, done, () => {
      const selection = this.#select(operation, call);
      if (typeof selection === 'string') done(rpcError(selection));
      else if (selection !== undefined) {
        withHistory(server, call, [selection], done, () => answer(selection));
      } else if (keepsFewRows(operation)) this.#scan(operation, call, done, answer);
      else
        answerLarge(server, call, REPLY_BYTES_MAX, this.#largeRange(operation, reply, call), done);
    });
  }

  *#largeRange<T>(operation: RangeOperation, reply: RangeReply<T>, call: Call): Steps<T> {
    const selection = yield* this.#selectInSteps(operation, call);
    return yield* reply.long(this.#server.header(selection.revision), selection);
  }

  /** The read may have waited, and must not show a state in which the caller has no permission. */
  *#selectInSteps(operation: RangeOperation, call: Call): Steps<Selection> {
    const refusal = this.#refuse(operation, call);
    if (refusal !== undefined) throw new CallAborted(rpcError(refusal));
    return yield* selectInSteps(this.#server.replica, operation);
  }

  #scan(
    operation: RangeOperation,
    call: Call,
    failed: (error: RpcError) => void,
    selected: (selection: Selection) => void,
  ): void {
    const server = this.#server;
    const { client, longWork } = server.connectionOf(call);
    const gate = keepsFewRows(operation) ? server.scans : server.largeReplies;
    const steps = inside(gate, client, this.#selectInSteps(operation, call));
    runSteps(longWork, call, steps, (error, selection) =>
      error === undefined ? selected(selection!) : failed(error),
    );
  }

  rangeStream(request: RangeRequest, call: Output<RangeStreamResponse>): void {
    const failed = (error: RpcError | undefined): void => call.end(error);
    const error = checkRange(request) ?? checkStream(request);
    if (error !== undefined) {
      failed(rpcError(error));
      return;
    }
    const operation = rangeOperation(request);
    const stream = (selection: Selection): void =>
      void new RangeStream(this.#server, selection, call);
    this.#read(kindOfRange(request), request.serializable, call, failed, () => {
      const selection = this.#select(operation, call);
      if (typeof selection === 'string') failed(rpcError(selection));
      else if (selection === undefined) this.#scan(operation, call, failed, stream);
      // Rows in key order are read part by part. Any other order needs all rows first.
      else if (!needsRecords(operation)) stream(selection);
      else withHistory(this.#server, call, [selection], failed, () => stream(selection));
    });
  }

  /** Reads local state if `serializable`, and otherwise waits for a read index first. */
  #read(
    kind: string | undefined,
    serializable: boolean,
    call: Call,
    failed: (error: RpcError) => void,
    answer: () => void,
  ): void {
    const server = this.#server;
    if (serializable) server.replica.attend();
    if (!serializable) server.read(call, failed, answer, kind);
    else if (server.replica.serving) server.step(call, failed, answer, kind);
    else failed(rpcError('NO_LEADER'));
  }

  #refuse({ key, rangeEnd, revision }: RangeOperation, call: Call): EtcdErrorName | undefined {
    const { identity, replica } = this.#server;
    const refusal = identity.accessOf(call).read(keyRange(key, rangeEnd));
    return refusal ?? refuseRevision(replica.state, revision);
  }

  /** Selects the range now. Returns undefined if that takes more than one step. */
  #select(operation: RangeOperation, call: Call): Selection | EtcdErrorName | undefined {
    const refusal = this.#refuse(operation, call);
    if (refusal !== undefined) return refusal;
    const { state } = this.#server.replica;
    if (operation.rangeEnd === '') return select(state, operation, state.revision);
    try {
      return select(state, operation, state.revision, { work: new ReadWork(ONE_STEP_COST) });
    } catch (error) {
      if (error instanceof BudgetExceeded) return undefined;
      throw error;
    }
  }

  put(request: PutRequest, call: Call, done: Done<PutResponse>): void {
    const error = checkPut(request);
    if (error !== undefined) {
      done(rpcError(error));
      return;
    }
    const server = this.#server;
    const writer = server.command(ProcedureId.Put, call);
    writePut(writer, request);
    const key = request.prevKv ? request.key.toString('latin1') : '';
    const answer = (result: PutResult): void =>
      done(undefined, putResponse(server.header(), key, result));
    server.submit(writer, new CommandReply<PutResult, PutResponse>(done, answer), done);
  }

  deleteRange(request: DeleteRangeRequest, call: Call, done: Done<DeleteRangeResponse>): void {
    const error = checkDelete(request);
    if (error !== undefined) {
      done(rpcError(error));
      return;
    }
    const server = this.#server;
    const kind = request.rangeEnd.length === 0 ? undefined : 'etcd range delete';
    const writer = server.command(ProcedureId.DeleteRange, call, kind);
    if (kind !== undefined) this.#expect(estimateDelete, request);
    writeDelete(writer, request);
    server.submit(writer, new CommandReply(done, this.#answerDelete, call), done);
  }

  #expect<Q>(estimate: (state: StateReader, request: Q) => Estimate, request: Q): void {
    this.#server.expect(() => estimate(this.#server.replica.state, request));
  }

  readonly #answerDelete = (
    result: DeleteResult,
    done: Done<DeleteRangeResponse>,
    call: Call,
  ): void => {
    const server = this.#server;
    const bytes = rowsBytes(result.previous);
    if (bytes <= SMALL_REPLY_BYTES) done(undefined, deleteResponse(server.header(), result));
    else answerLarge(server, call, bytes, longDelete(server.header(), result), done);
  };

  txn(request: TxnRequest, call: Call, done: Done<TxnResponse>): void {
    const error = checkTxn(request, this.#server.settings.txnOperationsMax);
    if (error !== undefined) {
      done(rpcError(error));
      return;
    }
    if (isReadOnly(request)) {
      this.#readTxn(request, call, done);
      return;
    }
    const server = this.#server;
    const kind = kindOf(request);
    const writer = server.command(ProcedureId.Txn, call, kind);
    if (kind !== undefined) this.#expect(estimateTxn, request);
    writeTxn(writer, request);
    const reply = new CommandReply(done, this.#answerTxn, call);
    server.submit(writer, reply, done, joinsLongQueue(server.replica.state, request));
  }

  readonly #answerTxn = (result: TxnResult, done: Done<TxnResponse>, call: Call): void => {
    const server = this.#server;
    const header = server.header();
    withHistory(server, call, incomplete(result), done, () => {
      const bytes = resultBytes(result);
      if (bytes <= SMALL_REPLY_BYTES) done(undefined, txnResponse(header, result));
      else answerLarge(server, call, bytes, longTxn(header, result), done);
    });
  };

  /** A transaction that cannot write is answered from local state and never enters the log. */
  #readTxn(request: TxnRequest, call: Call, done: Done<TxnResponse>): void {
    const lone = loneRangeOf(request);
    if (lone !== undefined) {
      this.#readRange(lone, TXN_REPLY, call, done);
      return;
    }
    const writer = new BinaryWriter();
    writeTxn(writer, request);
    const operation = readTxn(new BinaryReader(writer.take()));
    this.#read(kindOf(request), isSerializable(request), call, done, () => {
      const access = this.#server.identity.accessOf(call);
      const result = readTransaction(this.#server.replica.state, operation, access);
      if (result.kind === 'failure') done(rpcError(result.error));
      else this.#answerTxn(result, done, call);
    });
  }

  /** History is unreadable once the command is applied. `physical` also waits for its removal. */
  compact(request: CompactionRequest, call: Call, done: Done<CompactionResponse>): void {
    const server = this.#server;
    const answer = (): void => {
      const isWaiting =
        request.physical && server.replica.state.compacting(ETCD) && !call.cancelled;
      if (isWaiting) server.ports.clock.setTimer(REMOVAL_CHECK_MS, answer);
      else done(undefined, { header: server.header() });
    };
    const writer = server.command(ProcedureId.Compact, call);
    writeCompact(writer, request.revision);
    const reply = new CommandReply<CompactResult, CompactionResponse>(done, answer);
    server.submit(writer, reply, done);
  }
}

function kindOfRange(request: RangeRequest): string {
  if (!hasEnd(request)) return 'etcd get';
  // Lock recipes look for one key of a range.
  return request.limit === 1 ? 'etcd first of range' : 'etcd range';
}

/** Transactions of one kind are expected to cost about the same. */
function kindOf({ compare, success, failure }: TxnRequest): string | undefined {
  const longest = Math.max(compare.length, success.length, failure.length);
  if (longest > SMALL_TXN_OPERATIONS || success.some(isWide) || failure.some(isWide)) {
    return 'etcd large txn';
  }
  const scans = compare.some(hasEnd) || success.some(readsRange) || failure.some(readsRange);
  return scans ? 'etcd txn with range' : undefined;
}

const hasEnd = (range: { readonly rangeEnd: Buffer } | undefined): boolean =>
  range !== undefined && range.rangeEnd.length > 0;
const isWide = (one: RequestOp): boolean =>
  one.requestTxn !== undefined || hasEnd(one.requestDeleteRange);
const readsRange = (one: RequestOp): boolean => hasEnd(one.requestRange);
