import {
  type ByteString,
  copyBytes,
  invariant,
  type LeaseHandle,
  type Revision,
  SINCE,
} from '@lockstep/model';
import type { Transaction } from '@lockstep/state-machine';
import { ErrorCode } from '../wire/errors.ts';
import { EventType, Permission } from '../wire/opcodes.ts';
import { parentPath, sequenceSuffix } from '../wire/paths.ts';
import { type Acl, type Identified, OPEN_ACL, permits } from './acl.ts';
import { type Draft, DraftList } from './draft-list.ts';
import { type NodeChanged, ZOOKEEPER_PROTOCOL } from './events.ts';
import { smallest } from './fresh-node.ts';
import { withAcl, withChildren, withData, withFields } from './node-changes.ts';
import type {
  CheckOperation,
  CreateOperation,
  DeleteOperation,
  OperationResult,
  SetAclOperation,
  SetDataOperation,
  TreeOperation,
} from './operations.ts';
import { type Drafts, Quotas } from './quotas.ts';
import {
  type DataValue,
  dataKey,
  dataWithin,
  NodeMode,
  type NodeValue,
  newNodeKey,
  nodeAt,
  nodeKey,
  QUOTA_KEY,
  readData,
  statOf,
  ZOOKEEPER_KEYSPACE,
} from './tree.ts';

const OK: OperationResult = { error: ErrorCode.Ok };
const fails = (error: number): OperationResult => ({ error });

/** The client that requests a change. */
export interface Requester extends Identified {
  /** Its session's lease, or 0. */
  readonly lease: LeaseHandle;
}

/**
 * Collects changes of the tree as drafts, and writes them only if all succeed. A failed multi
 * therefore changes nothing, not even a sequence counter. All changes share one revision.
 */
export class TreeChange implements Drafts {
  readonly tx: Transaction;
  readonly #requester: Requester;
  readonly #zxid: Revision;
  readonly #drafts = new DraftList();
  /** Most commands have one event. */
  #firstEvent: NodeChanged | undefined;
  #laterEvents: NodeChanged[] | undefined;
  /** Undefined while `/zookeeper/quota` has had no child. */
  #quotas: Quotas | undefined;

  constructor(tx: Transaction, requester: Requester) {
    this.tx = tx;
    this.#requester = requester;
    this.#zxid = tx.nextRevision;
    this.#quotas = nodeAt(tx, QUOTA_KEY)?.children === 0 ? undefined : new Quotas(this);
  }

  /** Drafts one operation on top of the earlier ones. After an error, do not call `commit`. */
  apply(operation: TreeOperation): OperationResult {
    this.tx.spend(1);
    if (operation.refusal !== ErrorCode.Ok) return fails(operation.refusal);
    switch (operation.kind) {
      case 'create':
        return this.#create(operation);
      case 'delete':
        return this.#delete(operation);
      case 'setData':
        return this.#setData(operation);
      case 'setAcl':
        return this.#setAcl(operation);
      case 'check':
        return this.#check(operation);
    }
  }

  /** The node must exist. */
  mayDelete(path: ByteString): boolean {
    return this.#allowed(this.find(nodeKey(parentPath(path)))!.acl, Permission.Delete);
  }

  /** Removes a childless node without checking ACLs or versions. */
  remove(path: ByteString): void {
    const key = nodeKey(path);
    const node = this.find(key);
    invariant(node !== undefined && node.children === 0, () => `${path} cannot be removed`);
    const parentKey = nodeKey(parentPath(path));
    const parent = this.find(parentKey);
    invariant(parent !== undefined, () => `${path} has no parent`);
    this.#dropNode(path, key, node, parentKey, parent);
  }

  /** Writes the drafts, then emits the watch events. */
  commit(): void {
    for (let draft = this.#drafts.first; draft; draft = draft.next) this.#write(draft);
    if (this.#firstEvent !== undefined) this.tx.emit(ZOOKEEPER_PROTOCOL, this.#firstEvent);
    if (this.#laterEvents === undefined) return;
    for (const event of this.#laterEvents) this.tx.emit(ZOOKEEPER_PROTOCOL, event);
  }

  find(key: ByteString): NodeValue | undefined {
    const draft = this.#drafts.get(key);
    return draft === undefined ? nodeAt(this.tx, key) : draft.node;
  }

  dataOf(path: ByteString): Uint8Array | null {
    const key = nodeKey(path);
    const drafted = this.#drafts.get(key)?.data;
    return drafted ? drafted.bytes : readData(this.tx, path, this.find(key));
  }

  rewriteData(path: ByteString, bytes: Uint8Array): void {
    const key = nodeKey(path);
    const node = this.find(key);
    invariant(node !== undefined, () => `${path} has no data to rewrite`);
    const data = dataWithin(this.tx, bytes);
    this.#change(
      key,
      withFields(node, { dataBytes: bytes.length, data }),
      recordOf(bytes, data, node),
    );
  }

  /** Makes sure that the node's next sequential child gets at least this number. */
  raiseCounter(path: ByteString, counter: number): void {
    const key = nodeKey(path);
    const node = this.find(key);
    invariant(node !== undefined, () => `${path} has no counter to raise`);
    if (node.creates >>> 0 < counter) this.#change(key, withFields(node, { creates: counter | 0 }));
  }

  *all(): Iterable<readonly [ByteString, NodeValue | undefined]> {
    for (let at = this.#drafts.first; at; at = at.next) yield [at.key.slice(1), at.node];
  }

  #allowed(acl: Acl, permission: Permission): boolean {
    return permits(acl, permission, this.#requester);
  }

  /** If `data` is omitted, the data record stays unchanged. */
  #change(key: ByteString, node: NodeValue, data?: DataValue | null): void {
    const draft = this.#drafts.set(key, node);
    if (data !== undefined) draft.data = data;
  }

  /** The stat is built only on the member where a client waits for it. */
  #result(node: NodeValue, path?: ByteString): OperationResult {
    if (!this.tx.wanted) return OK;
    const stat = statOf(node);
    return path === undefined ? { error: ErrorCode.Ok, stat } : { error: ErrorCode.Ok, stat, path };
  }

  #event(type: NodeChanged['type'], path: ByteString, acl: Acl, parentAcl: Acl): void {
    const event: NodeChanged = { kind: 'node', type, path, zxid: this.#zxid, acl, parentAcl };
    if (this.#firstEvent === undefined) this.#firstEvent = event;
    else if (this.#laterEvents === undefined) this.#laterEvents = [event];
    else this.#laterEvents.push(event);
  }

  #create(operation: CreateOperation): OperationResult {
    const parentKey = nodeKey(parentPath(operation.path));
    const parent = this.find(parentKey);
    if (parent === undefined) return fails(ErrorCode.NoNode);
    if (!this.#allowed(parent.acl, Permission.Create)) return fails(ErrorCode.NoAuth);
    const suffix = operation.sequential ? sequenceSuffix(parent.creates) : '';
    if (!operation.nameable) return fails(ErrorCode.BadArguments);
    // Lock recipes would sort a negative number before the holder's.
    const jumpsQueue =
      operation.sequential && parent.creates < 0 && operation.mode === NodeMode.Ephemeral;
    if (jumpsQueue && this.tx.featureLevel >= SINCE.zookeeperLastNumber)
      return fails(ErrorCode.BadArguments);
    const key = newNodeKey(operation.path, suffix);
    if (this.find(key) !== undefined) return fails(ErrorCode.NodeExists);
    if (parent.mode === NodeMode.Ephemeral) return fails(ErrorCode.NoChildrenForEphemerals);
    // A slice shares the key's bytes, where a second concatenation would be copied again.
    const path = key.slice(1);
    const more = { count: 1, bytes: operation.data?.length ?? 0 };
    if (this.#quotas?.allows(path, more) === false) return fails(ErrorCode.QuotaExceeded);
    const node = this.#newNode(operation);
    const draft = this.#drafts.set(key, node);
    draft.created = true;
    draft.data = recordOf(operation.data, node.data);
    this.#change(parentKey, withChildren(parent, this.#zxid, 1, parent.children + 1));
    this.#event(EventType.Created, path, node.acl, parent.acl);
    if (parentKey === QUOTA_KEY) this.#quotas ??= new Quotas(this);
    this.#quotas?.count(path, more);
    this.#quotas?.created(path);
    return this.#result(node, path);
  }

  #newNode({ mode, data, acl, ttlMs }: CreateOperation): NodeValue {
    const tx = this.tx;
    return {
      kind: 'node',
      mode,
      czxid: this.#zxid,
      mzxid: this.#zxid,
      pzxid: this.#zxid,
      ctime: tx.wall,
      mtime: tx.wall,
      version: 0,
      aversion: 0,
      creates: 0,
      children: 0,
      dataBytes: data?.length ?? 0,
      owner: mode === NodeMode.Ephemeral ? (tx.lease(this.#requester.lease)?.id ?? 0n) : 0n,
      acl,
      ttlMs,
      modifiedAt: mode === NodeMode.Ttl ? tx.time : 0,
      data: dataWithin(tx, data),
    };
  }

  #delete({ path, version }: DeleteOperation): OperationResult {
    const parentKey = nodeKey(parentPath(path));
    const parent = this.find(parentKey);
    if (parent === undefined) return fails(ErrorCode.NoNode);
    if (!this.#allowed(parent.acl, Permission.Delete)) return fails(ErrorCode.NoAuth);
    const key = nodeKey(path);
    const node = this.find(key);
    if (node === undefined) return fails(ErrorCode.NoNode);
    if (version !== -1 && version !== node.version) return fails(ErrorCode.BadVersion);
    if (node.children > 0) return fails(ErrorCode.NotEmpty);
    this.#dropNode(path, key, node, parentKey, parent);
    return OK;
  }

  #dropNode(
    path: ByteString,
    key: ByteString,
    node: NodeValue,
    parentKey: ByteString,
    parent: NodeValue,
  ): void {
    const draft = this.#drafts.set(key, undefined);
    draft.dropped = true;
    draft.data = undefined;
    this.#change(parentKey, withChildren(parent, this.#zxid, 0, parent.children - 1));
    this.#event(EventType.Deleted, path, node.acl, parent.acl);
    this.#quotas?.count(path, { count: -1, bytes: -node.dataBytes });
  }

  #setData({ path, version, data }: SetDataOperation): OperationResult {
    const key = nodeKey(path);
    const node = this.find(key);
    if (node === undefined) return fails(ErrorCode.NoNode);
    if (!this.#allowed(node.acl, Permission.Write)) return fails(ErrorCode.NoAuth);
    const more = { count: 0, bytes: (data?.length ?? 0) - node.dataBytes };
    if (this.#quotas?.allows(path, more) === false) return fails(ErrorCode.QuotaExceeded);
    if (version !== -1 && version !== node.version) return fails(ErrorCode.BadVersion);
    const { wall, time } = this.tx;
    const within = dataWithin(this.tx, data);
    const changed = withData(node, this.#zxid, within, data?.length ?? 0, wall, time);
    this.#change(key, changed, recordOf(data, within, node));
    this.#event(EventType.DataChanged, path, node.acl, OPEN_ACL);
    this.#quotas?.count(path, more);
    return this.#result(changed);
  }

  #setAcl({ path, version, acl }: SetAclOperation): OperationResult {
    const key = nodeKey(path);
    const node = this.find(key);
    if (node === undefined) return fails(ErrorCode.NoNode);
    if (!this.#allowed(node.acl, Permission.Admin)) return fails(ErrorCode.NoAuth);
    if (version !== -1 && version !== node.aversion) return fails(ErrorCode.BadVersion);
    const changed = withAcl(node, acl);
    this.#change(key, changed);
    return this.#result(changed);
  }

  #check({ path, version }: CheckOperation): OperationResult {
    const key = nodeKey(path);
    const node = this.find(key);
    if (node === undefined) return fails(ErrorCode.NoNode);
    if (!this.#allowed(node.acl, Permission.Read)) return fails(ErrorCode.NoAuth);
    if (version !== -1 && version !== node.version) return fails(ErrorCode.BadVersion);
    return OK;
  }

  #write({ key, node, dropped, created, data }: Draft): void {
    const tx = this.tx;
    const former = dropped ? tx.delete(ZOOKEEPER_KEYSPACE, key)?.value : undefined;
    if (former?.kind === 'node' && former.data === undefined) {
      tx.delete(ZOOKEEPER_KEYSPACE, dataKey(key.slice(1)));
    }
    if (node === undefined) return;
    const hangs = created && node.mode === NodeMode.Ephemeral;
    const options = hangs ? { lease: this.#requester.lease } : undefined;
    if (data === null) tx.delete(ZOOKEEPER_KEYSPACE, dataKey(key.slice(1)));
    tx.put(ZOOKEEPER_KEYSPACE, key, smallest(node), options);
    if (data) tx.put(ZOOKEEPER_KEYSPACE, dataKey(key.slice(1)), data);
  }
}

/** The new `Draft.data` after a change of data. `within` is the result of `dataWithin`. */
function recordOf(
  data: Uint8Array | null,
  within: ByteString | null | undefined,
  before?: NodeValue,
): DataValue | null | undefined {
  if (within === undefined) return { kind: 'data', bytes: data && copyBytes(data) };
  return before !== undefined && before.data === undefined ? null : undefined;
}
