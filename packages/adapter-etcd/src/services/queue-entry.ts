import type { ByteString, Revision } from '@lockstep/model';
import type { ChangeEvent } from '@lockstep/state-machine';
import { Compare_CompareResult, Compare_CompareTarget, type TxnRequest } from '../gen/rpc.ts';
import type { LateWaiter } from '../local/call-waiter.ts';
import type { Subscriber } from '../local/hub.ts';
import { CommandReply, type EtcdServer } from '../local/server.ts';
import { ProcedureId } from '../procedures/outcome.ts';
import type { TxnResult } from '../procedures/txn.ts';
import { ETCD, type EtcdRecord, valueBytes } from '../state/keyspace.ts';
import { leaseHex } from '../state/locks/recognize.ts';
import { writeTxn } from '../state/operation.ts';
import { type Call, type Done, type RpcError, rpcError } from '../wire/call.ts';
import { type KeyRange, keyRange, prefixEnd } from '../wire/key-range.ts';
import { type QueueKey, type QueueKeys, queueKeysOf } from './queue-keys.ts';
import { keyBytes } from './replies.ts';

/** The result for a contender whose key is first in the queue. */
export interface Held {
  readonly key: ByteString;
  /** Create revision of the key: its fencing token. */
  readonly revision: Revision;
  readonly record: EtcdRecord;
  /** Store revision when the contender entered. */
  readonly entered: Revision;
}

export interface QueueRequest {
  /** A contender's key is `name/` followed by its lease id in hex. */
  readonly name: ByteString;
  readonly leaseId: bigint;
  readonly value: Buffer;
  /** For elections: overwrite the value if the contender's key exists. */
  readonly proclaims: boolean;
}

/** A transaction that does `success` if the key's create revision is `revision`. */
export function ifCreatedAt(
  key: ByteString,
  revision: Revision,
  success: TxnRequest['success'],
  failure: TxnRequest['failure'] = [],
): TxnRequest {
  const compare = {
    result: Compare_CompareResult.EQUAL,
    target: Compare_CompareTarget.CREATE,
    key: keyBytes(key),
    createRevision: revision,
    rangeEnd: Buffer.alloc(0),
  };
  return { compare: [compare], success, failure };
}

export function putOperation(
  key: ByteString,
  value: Buffer,
  lease: bigint,
  options?: { readonly prevKv: boolean; readonly ignoreValue: boolean },
): TxnRequest['success'] {
  const requestPut = {
    key: keyBytes(key),
    value,
    lease,
    prevKv: false,
    ignoreValue: false,
    ignoreLease: false,
    ...options,
  };
  return [{ requestPut }];
}

/** Proposes a transaction that the server has built, as the caller. */
export function submitTxn(
  server: EtcdServer,
  call: Call,
  request: TxnRequest,
  done: (error: RpcError | undefined, result?: TxnResult) => void,
): void {
  const writer = server.command(ProcedureId.Txn, call);
  writeTxn(writer, request);
  server.submit(writer, txnReply(done), done);
}

const txnReply = (done: Done<TxnResult>): CommandReply<TxnResult, TxnResult> =>
  new CommandReply(done, (result) => done(undefined, result));

/** Calls back once when a key is deleted or events were skipped. */
class DeletionWatch implements Subscriber {
  readonly range: KeyRange;
  readonly #look: () => void;
  #deleted = false;

  constructor(key: ByteString, look: () => void) {
    this.range = keyRange(key, '');
    this.#look = look;
  }

  offer(event: ChangeEvent): boolean {
    if (event.record !== undefined || this.#deleted) return false;
    this.#deleted = true;
    return true;
  }

  flush(): void {
    this.#look();
  }

  skipped(): void {
    this.#look();
  }
}

/**
 * One contender of the server's mutex and election recipes. It puts its key, and then
 * waits until no older key is left. It watches only its predecessor and its own key, so a release
 * wakes one waiter.
 */
export class QueueEntry {
  readonly #server: EtcdServer;
  readonly #request: QueueRequest;
  readonly #call: Call;
  readonly #done: (error: RpcError | undefined, held?: Held) => void;
  readonly key: ByteString;
  readonly #prefix: ByteString;
  #revision: Revision = 0;
  #entered: Revision = 0;
  readonly #keys: QueueKeys;
  readonly #shared: QueueKey;
  #stopWatchingLeader: (() => void) | undefined;
  /** Its key was first when it was put, so no later call deletes it. */
  #wasFirst = false;
  #isEntering = false;
  #isSubmitted = false;
  #over = false;
  #watches: DeletionWatch[] = [];

  constructor(
    server: EtcdServer,
    request: QueueRequest,
    call: Call,
    done: (error: RpcError | undefined, held?: Held) => void,
  ) {
    this.#server = server;
    this.#request = request;
    this.#call = call;
    this.#done = done;
    this.#prefix = `${request.name}/`;
    this.key = this.#prefix + leaseHex(request.leaseId);
    this.#keys = queueKeysOf(server);
    this.#shared = this.#keys.join(this.key);
    this.#enter();
    // While its put is in the log, a call stays, so that the clean-up covers that put too.
    call.onCancelled(() => this.#isSubmitted || this.#leave());
  }

  #enter(): void {
    const { value, leaseId, proclaims } = this.#request;
    // Waiting reveals the other contenders' keys, so it needs read permission.
    const others = keyRange(this.#prefix, prefixEnd(this.#prefix));
    const refusal = this.#server.identity.accessOf(this.#call).read(others);
    if (refusal !== undefined) {
      this.#finish(rpcError(refusal));
      return;
    }
    const put = putOperation(this.key, value, leaseId);
    const again = putOperation(this.key, value, leaseId, { prevKv: true, ignoreValue: !proclaims });
    const request =
      this.#revision === 0
        ? ifCreatedAt(this.key, 0, put, again)
        : ifCreatedAt(this.key, this.#revision, again);
    const repeat = this.#revision === 0 ? this.#holdersRepeat() : undefined;
    this.#isEntering = true;
    const reply = txnReply((error, result) => {
      this.#isEntering = this.#isSubmitted = false;
      const step = result?.results[0];
      if (step?.kind === 'put') this.#notePut(step.put.previous?.modRevision ?? 0);
      else if (repeat !== undefined && result !== undefined) this.#noteHeld();
      if (error !== undefined) this.#finish(error);
      else if (this.#call.cancelled) this.#leave();
      else this.#look();
    });
    const writer = this.#server.command(ProcedureId.Txn, this.#call);
    writeTxn(writer, repeat ?? request);
    const waiter: LateWaiter = {
      endsWithCall: true,
      submitted: () => {
        this.#isSubmitted = true;
      },
      applied: (outcome) => reply.applied(outcome),
      failed: (error) => reply.failed(error),
      appliedLate: (outcome) => reply.applied(outcome),
    };
    this.#server.submit(writer, waiter, (error) => this.#finish(error));
  }

  /** As in etcd, a holder that asks again writes nothing, unless its key has changed meanwhile. */
  #holdersRepeat(): TxnRequest | undefined {
    const { value, leaseId } = this.#request;
    const record = this.#own();
    if (record === undefined || !this.#keys.wasGranted(record)) return undefined;
    if (!value.equals(valueBytes(record.value))) return undefined;
    const hasChanged = {
      result: Compare_CompareResult.NOT_EQUAL,
      target: Compare_CompareTarget.MOD,
      key: keyBytes(this.key),
      modRevision: record.modRevision,
      rangeEnd: Buffer.alloc(0),
    };
    const success = putOperation(this.key, value, leaseId, { prevKv: true, ignoreValue: false });
    return { compare: [hasChanged], success, failure: [] };
  }

  #noteHeld(): void {
    this.#entered = this.#server.replica.state.revision;
    this.#revision = this.#own()?.createRevision ?? 0;
    this.#wasFirst = true;
  }

  #notePut(replaced: Revision): void {
    const record = this.#own();
    if (record === undefined) return;
    // etcd reports the revision at which a repeated call found its key.
    this.#entered ||= replaced === 0 ? this.#server.replica.state.revision : record.modRevision - 1;
    this.#revision = record.createRevision;
    this.#wasFirst = replaced !== 0 && this.#predecessor() === undefined;
    const { writes } = this.#server.connectionOf(this.#call);
    this.#keys.put(this.key, record, replaced, this.#wasFirst, writes);
  }

  #own(): EtcdRecord | undefined {
    return this.#server.replica.state.get(ETCD, this.key);
  }

  /** Finding the predecessor visits the whole queue, so it is this client's work. */
  #look(): void {
    this.#server.connectionOf(this.#call).reads.read('etcd queue', 0, () => this.#decide());
  }

  /** Grants, waits or fails. Local state is recent enough, since our own put is applied. */
  #decide(): void {
    if (this.#over || this.#isEntering) return;
    this.#unwatch();
    const record = this.#own();
    if (record === undefined || record.createRevision !== this.#revision) {
      if (record === undefined) this.#shared.isUnused = false;
      this.#finish(rpcError('SESSION_EXPIRED'));
      return;
    }
    const predecessor = this.#predecessor();
    if (predecessor === undefined) {
      // A call on another member has put the key since, and its clean-up may be under way.
      if (!this.#wasFirst && record.modRevision !== this.#shared.written?.modRevision) {
        this.#enter();
        return;
      }
      this.#keys.granted(this.#shared);
      this.#finish(undefined, {
        key: this.key,
        revision: this.#revision,
        record,
        entered: this.#entered,
      });
      return;
    }
    this.#stopWatchingLeader ??= this.#keys.leader.watch(() => this.#finish(rpcError('NO_LEADER')));
    const look = (): void => this.#look();
    // Watch our own key too: it is deleted when its lease ends.
    this.#watches = [new DeletionWatch(predecessor, look), new DeletionWatch(this.key, look)];
    for (const watch of this.#watches) this.#server.hub.add(watch);
  }

  #predecessor(): ByteString | undefined {
    let key: ByteString | undefined;
    let newest = 0;
    const range = keyRange(this.#prefix, prefixEnd(this.#prefix));
    this.#server.replica.state.range(ETCD, range.from, range.to, (other, record) => {
      const { createRevision } = record;
      if (createRevision < this.#revision && createRevision > newest) {
        newest = createRevision;
        key = other;
      }
      return undefined;
    });
    return key;
  }

  #unwatch(): void {
    for (const watch of this.#watches) this.#server.hub.remove(watch);
    this.#watches = [];
  }

  #finish(error: RpcError | undefined, held?: Held): void {
    if (this.#over) return;
    this.#leave();
    this.#done(error, held);
  }

  #leave(): void {
    if (this.#over) return;
    this.#over = true;
    this.#unwatch();
    this.#stopWatchingLeader?.();
    this.#keys.leave(this.key, this.#server.connectionOf(this.#call).writes);
  }
}
