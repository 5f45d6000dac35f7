import { WorkQueue } from '@lockstep/listener';
import { BinaryReader, BinaryWriter } from '@lockstep/model';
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
  SortTarget,
  writeDelete,
  writePut,
  writeTxn,
} from '../state/operation.ts';
import { type Selection, select } from '../state/selection.ts';
import { type Call, type Done, type Output, type RpcError, rpcError } from '../wire/call.ts';
import { ETCD_ERRORS, StatusCode } from '../wire/errors.ts';
import { keyRange } from '../wire/key-range.ts';
import { isLarge, LargeRange } from './large-range.ts';
import { joinsLongQueue } from './long-queue.ts';
import { checkStream, RangeStream } from './range-stream.ts';
import { answerTxn, deleteResponse, putResponse, rangeResponse, withHistory } from './replies.ts';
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

/** The client never receives this error, but metrics count it. */
const CANCELLED: RpcError = { code: StatusCode.Cancelled, message: 'context canceled' };

/** The KV service. It validates a request, then proposes or reads, without promises. */
export class KvService {
  readonly #server: EtcdServer;
  readonly #workQueue: WorkQueue;
  /** Single-key reads skip the queue of large reads. */
  readonly #keyWorkQueue: WorkQueue;

  constructor(server: EtcdServer) {
    this.#server = server;
    this.#workQueue = new WorkQueue(server.ports);
    this.#keyWorkQueue = new WorkQueue(server.ports);
  }

  range(request: RangeRequest, call: Call, done: Done<RangeResponse>): void {
    const error = checkRange(request);
    if (error !== undefined) {
      done(rpcError(error));
      return;
    }
    const operation = rangeOperation(request);
    const answer = (): void => {
      const selection = this.#select(operation, call, done);
      if (selection === undefined) return;
      const header = this.#server.header();
      withHistory(this.#server, [selection], done, () => {
        if (isLarge(selection)) this.#answerLarge(new LargeRange(header, selection), call, done);
        else done(undefined, rangeResponse(header, selection));
      });
    };
    const workQueue = operation.rangeEnd === '' ? this.#keyWorkQueue : this.#workQueue;
    this.#read(request.serializable, call, done, answer, workQueue);
  }

  /** Encodes one slice per iteration of the event loop. */
  #answerLarge(answer: LargeRange, call: Call, done: Done<RangeResponse>): void {
    const { scheduler } = this.#server.ports;
    const next = (): void => {
      if (call.cancelled) done(CANCELLED);
      else if (answer.encodeSlice()) scheduler.post(() => this.#workQueue.run(next));
      else done(undefined, answer);
    };
    next();
  }

  rangeStream(request: RangeRequest, call: Output<RangeStreamResponse>): void {
    const failed = (error: RpcError | undefined): void => call.end(error);
    const error = checkRange(request) ?? checkStream(request);
    if (error !== undefined) {
      failed(rpcError(error));
      return;
    }
    const operation = rangeOperation(request);
    this.#read(request.serializable, call, failed, () => {
      const selection = this.#select(operation, call, failed);
      if (selection === undefined) return;
      const stream = (): void => void new RangeStream(this.#server, selection, call);
      // Rows in key order are read part by part. Any other order needs all rows first.
      if (operation.sortTarget === SortTarget.Key) stream();
      else withHistory(this.#server, [selection], failed, stream);
    });
  }

  /** Reads local state if `serializable`, and otherwise waits for a read index first. */
  #read(
    serializable: boolean,
    call: Call,
    failed: (error: RpcError) => void,
    answer: () => void,
    workQueue = this.#workQueue,
  ): void {
    const enqueue = (): void =>
      workQueue.run(() => {
        if (call.cancelled) failed(CANCELLED);
        else answer();
      });
    if (serializable) this.#server.replica.attend?.();
    if (!serializable) this.#server.readIndex(enqueue, failed);
    else if (this.#server.replica.serving) enqueue();
    else failed(rpcError('NO_LEADER'));
  }

  /** Selects the range now. On an error, calls `failed` and returns undefined. */
  #select(
    operation: RangeOperation,
    call: Call,
    failed: (error: RpcError) => void,
  ): Selection | undefined {
    const { identity, replica } = this.#server;
    const refusal = identity.accessOf(call).read(keyRange(operation.key, operation.rangeEnd));
    if (refusal !== undefined) {
      failed(rpcError(refusal));
      return undefined;
    }
    const { state } = replica;
    const { revision } = operation;
    if (revision > state.revision) {
      failed(ETCD_ERRORS.FUTURE_REVISION);
      return undefined;
    }
    if (revision > 0 && revision < state.compactedRevision(ETCD)) {
      failed(ETCD_ERRORS.COMPACTED);
      return undefined;
    }
    return select(state, operation, state.revision);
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
    const writer = server.command(ProcedureId.DeleteRange, call);
    writeDelete(writer, request);
    const reply = new CommandReply<DeleteResult, DeleteRangeResponse>(done, (result) =>
      done(undefined, deleteResponse(server.header(), result)),
    );
    server.submit(writer, reply, done);
  }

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
    const writer = server.command(ProcedureId.Txn, call);
    writeTxn(writer, request);
    const reply = new CommandReply<TxnResult, TxnResponse>(done, (result) =>
      answerTxn(server, result, done),
    );
    server.submit(writer, reply, done, joinsLongQueue(server.replica.state, request));
  }

  /** A transaction that cannot write is answered from local state and never enters the log. */
  #readTxn(request: TxnRequest, call: Call, done: Done<TxnResponse>): void {
    const writer = new BinaryWriter();
    writeTxn(writer, request);
    const operation = readTxn(new BinaryReader(writer.take()));
    this.#read(isSerializable(request), call, done, () => {
      const access = this.#server.identity.accessOf(call);
      const result = readTransaction(this.#server.replica.state, operation, access);
      if (result.kind === 'failure') done(rpcError(result.error));
      else answerTxn(this.#server, result, done);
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
