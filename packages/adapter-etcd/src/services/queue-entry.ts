import { BinaryWriter, type ByteString, type Revision, writeCommandHead } from '@lockstep/model';
import type { ChangeEvent } from '@lockstep/state-machine';
import { Compare_CompareResult, Compare_CompareTarget, type TxnRequest } from '../gen/rpc.ts';
import type { Subscriber } from '../local/hub.ts';
import { CommandReply, type EtcdServer } from '../local/server.ts';
import { ProcedureId } from '../procedures/outcome.ts';
import type { TxnResult } from '../procedures/txn.ts';
import { MEMBER } from '../state/auth/records.ts';
import { ETCD, type EtcdRecord, valueBytes } from '../state/keyspace.ts';
import { leaseHex } from '../state/locks/recognize.ts';
import { writeDelete, writeTxn } from '../state/operation.ts';
import { type Call, type RpcError, rpcError } from '../wire/call.ts';
import { type KeyRange, keyRange, prefixEnd } from '../wire/key-range.ts';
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
  /** For elections: overwrite the value if the contender's key exists with a different one. */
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

export function putOperation(key: ByteString, value: Buffer, lease: bigint): TxnRequest['success'] {
  const requestPut = {
    key: keyBytes(key),
    value,
    lease,
    prevKv: false,
    ignoreValue: false,
    ignoreLease: false,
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
  const reply = new CommandReply<TxnResult, TxnResult>(done, (result) => done(undefined, result));
  server.submit(writer, reply, done);
}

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
 * One contender of the server's mutex and election recipes. It creates its key if absent, then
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
  /** This call created the key, so it deletes the key if the client cancels. */
  #created = false;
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
    call.onCancelled(() => this.#giveUp());
    this.#enter();
  }

  #enter(): void {
    const { value, leaseId } = this.#request;
    // Waiting reveals the other contenders' keys, so it needs read permission.
    const others = keyRange(this.#prefix, prefixEnd(this.#prefix));
    const refusal = this.#server.identity.accessOf(this.#call).read(others);
    if (refusal !== undefined) {
      this.#finish(rpcError(refusal));
      return;
    }
    const put = putOperation(this.key, value, leaseId);
    submitTxn(this.#server, this.#call, ifCreatedAt(this.key, 0, put), (error, result) => {
      if (error !== undefined) return this.#finish(error);
      const record = this.#own();
      this.#entered = this.#server.replica.state.revision;
      this.#created = result!.succeeded;
      this.#revision = record?.createRevision ?? 0;
      if (this.#call.cancelled) return this.#giveUp();
      return this.#proclaimIfNeeded(record);
    });
  }

  #own(): EtcdRecord | undefined {
    return this.#server.replica.state.get(ETCD, this.key);
  }

  #proclaimIfNeeded(record: EtcdRecord | undefined): void {
    const { proclaims, value, leaseId } = this.#request;
    const said = record && Buffer.compare(valueBytes(record.value), value) === 0;
    if (!proclaims || this.#created || record === undefined || said) {
      this.#look();
      return;
    }
    const put = putOperation(this.key, value, leaseId);
    submitTxn(this.#server, this.#call, ifCreatedAt(this.key, this.#revision, put), (error) => {
      if (error !== undefined) this.#finish(error);
      else this.#look();
    });
  }

  /** Finding the predecessor visits the whole queue, so it is this client's work. */
  #look(): void {
    this.#server.connectionOf(this.#call).reads.read('etcd queue', 0, () => this.#decide());
  }

  /** Grants, waits or fails. Local state is recent enough, since our own put is applied. */
  #decide(): void {
    if (this.#over) return;
    this.#unwatch();
    const record = this.#own();
    if (record === undefined || record.createRevision !== this.#revision) {
      this.#finish(rpcError('SESSION_EXPIRED'));
      return;
    }
    const predecessor = this.#predecessor();
    if (predecessor === undefined) {
      this.#finish(undefined, {
        key: this.key,
        revision: this.#revision,
        record,
        entered: this.#entered,
      });
      return;
    }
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
    this.#over = true;
    this.#unwatch();
    this.#done(error, held);
  }

  /** The client has cancelled, so leave the queue. */
  #giveUp(): void {
    if (this.#over) return;
    if (this.#revision === 0) return;
    this.#over = true;
    this.#unwatch();
    if (!this.#created) return;
    // Delete as the member, since the client's token may have expired.
    const writer = writeCommandHead(new BinaryWriter(64), ProcedureId.DeleteRange, 1, MEMBER);
    const rangeEnd = Buffer.alloc(0);
    writeDelete(writer, { key: keyBytes(this.key), rangeEnd, prevKv: false });
    this.#server.connectionOf(this.#call).writes.submit(writer.take());
  }
}
