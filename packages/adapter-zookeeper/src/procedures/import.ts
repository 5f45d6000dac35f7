import {
  BinaryWriter,
  type ByteString,
  copyBytes,
  fromByteString,
  LeaseKind,
  ProcedureFamily,
  SINCE,
  writeCommandHead,
} from '@lockstep/model';
import type { Procedure, Transaction } from '@lockstep/state-machine';
import { type NodeChanged, ZOOKEEPER_PROTOCOL } from '../state/events.ts';
import { smallest } from '../state/fresh-node.ts';
import {
  type ImportedNode,
  type ImportedType,
  modeOfType,
  readAll,
  readImportedNode,
  readImportedType,
} from '../state/imported-node.ts';
import { withChildren, withFields } from '../state/node-changes.ts';
import {
  DATA_WITHIN_BYTES_MAX,
  dataKey,
  findNode,
  isSystemPath,
  NodeMode,
  newNodeKey,
  nodeKey,
  ZOOKEEPER_KEYSPACE,
} from '../state/tree.ts';
import { EventType } from '../wire/opcodes.ts';
import { parentPath } from '../wire/paths.ts';

/** The first node of a batch that does not fit into the tree. Nothing of the batch was written. */
export interface ImportConflict {
  readonly path: ByteString;
  readonly reason: 'exists' | 'no-parent' | 'no-session';
}

/**
 * Adds nodes with their original stats, parents first. ACLs and quotas do not apply, and a parent's
 * sequence counter and pzxid do not change. An existing node with the same czxid is skipped, so a
 * batch with an unknown outcome can be sent again. System nodes are overwritten.
 */
const importNodes: Procedure<readonly ImportedNode[], ImportConflict | undefined> = {
  id: ProcedureFamily.ZooKeeper + 16,
  version: 1,
  name: 'zookeeper.importNodes',
  since: SINCE.zookeeperImport,
  readOnly: false,
  decode: (reader) => readAll(reader, readImportedNode),
  run(tx, nodes) {
    const added = new Map<ByteString, ImportedNode>();
    const newChildren = new Map<ByteString, number>();
    for (const node of nodes) {
      const { path, owner } = node;
      if (isSystemPath(path)) continue;
      const present = added.get(path) ?? findNode(tx, path);
      if (present?.czxid === node.czxid) continue;
      if (present !== undefined) return { path, reason: 'exists' };
      const above = parentPath(path);
      const parent = added.get(above) ?? findNode(tx, above);
      if (parent?.owner !== 0n) return { path, reason: 'no-parent' };
      if (owner !== 0n && tx.leaseById(LeaseKind.ZooKeeper, owner) === undefined) {
        return { path, reason: 'no-session' };
      }
      added.set(path, node);
      newChildren.set(above, (newChildren.get(above) ?? 0) + 1);
    }
    for (const node of nodes) if (isSystemPath(node.path)) replaceSystemNode(tx, node);
    for (const node of added.values()) addNode(tx, node, newChildren.get(node.path) ?? 0);
    for (const [path, count] of newChildren) if (!added.has(path)) addChildren(tx, path, count);
    return undefined;
  },
};

function replaceSystemNode(tx: Transaction, node: ImportedNode): void {
  const { children, acl } = findNode(tx, node.path)!;
  tx.delete(ZOOKEEPER_KEYSPACE, dataKey(node.path));
  putNode(tx, { ...node, owner: 0n }, children);
  notify(tx, EventType.DataChanged, node, acl);
}

function addNode(tx: Transaction, node: ImportedNode, children: number): void {
  putNode(tx, node, children);
  notify(tx, EventType.Created, node, findNode(tx, parentPath(node.path))!.acl);
}

function addChildren(tx: Transaction, path: ByteString, count: number): void {
  const parent = findNode(tx, path)!;
  const changed = withChildren(parent, parent.pzxid, 0, parent.children + count);
  tx.put(ZOOKEEPER_KEYSPACE, nodeKey(path), changed);
}

function putNode(tx: Transaction, node: ImportedNode, children: number): void {
  const { path, data, owner } = node;
  const isLong = data !== null && data.length > DATA_WITHIN_BYTES_MAX;
  const value = smallest({
    kind: 'node',
    mode: owner === 0n ? NodeMode.Persistent : NodeMode.Ephemeral,
    czxid: node.czxid,
    mzxid: node.mzxid,
    pzxid: node.pzxid,
    ctime: node.ctime,
    mtime: node.mtime,
    version: node.version,
    aversion: node.aversion,
    creates: node.creates,
    children,
    dataBytes: data?.length ?? 0,
    owner,
    acl: node.acl,
    ttlMs: 0,
    modifiedAt: 0,
    data: isLong ? undefined : data,
  });
  const session = owner === 0n ? undefined : tx.leaseById(LeaseKind.ZooKeeper, owner);
  tx.put(ZOOKEEPER_KEYSPACE, newNodeKey(path), value, session && { lease: session.handle });
  if (!isLong) return;
  const bytes = copyBytes(fromByteString(data));
  tx.put(ZOOKEEPER_KEYSPACE, dataKey(path), { kind: 'data', bytes });
}

function notify(
  tx: Transaction,
  type: NodeChanged['type'],
  { path, acl }: ImportedNode,
  parentAcl: NodeChanged['parentAcl'],
): void {
  const event: NodeChanged = { kind: 'node', type, path, zxid: tx.nextRevision, acl, parentAcl };
  tx.emit(ZOOKEEPER_PROTOCOL, event);
}

const importTypes: Procedure<readonly ImportedType[], undefined> = {
  id: ProcedureFamily.ZooKeeper + 17,
  version: 1,
  name: 'zookeeper.importTypes',
  since: SINCE.zookeeperImport,
  readOnly: false,
  decode: (reader) => readAll(reader, readImportedType),
  run(tx, types) {
    for (const type of types) {
      const { path, czxid, ttlMs, ageMs } = type;
      const node = isSystemPath(path) ? undefined : findNode(tx, path);
      if (node?.czxid !== czxid || node.mode !== NodeMode.Persistent) continue;
      const modifiedAt = ttlMs === 0 ? 0 : tx.time - ageMs;
      const typed = withFields(node, { mode: modeOfType(type), ttlMs, modifiedAt });
      // The index of reapable nodes looks only at new records.
      tx.delete(ZOOKEEPER_KEYSPACE, nodeKey(path));
      tx.put(ZOOKEEPER_KEYSPACE, newNodeKey(path), typed);
    }
    return undefined;
  },
};

/**
 * Deletes every node. No watch fires, so it does nothing while sessions are open.
 * Result: the number of open sessions.
 */
const clearTree: Procedure<undefined, number> = {
  id: ProcedureFamily.ZooKeeper + 18,
  version: 1,
  name: 'zookeeper.clearTree',
  since: SINCE.zookeeperImport,
  readOnly: false,
  decode: () => undefined,
  run(tx) {
    const sessions = tx.leaseCount(LeaseKind.ZooKeeper);
    if (sessions === 0) tx.clear(ZOOKEEPER_KEYSPACE);
    return sessions;
  },
};

export const IMPORT_PROCEDURES = [importNodes, importTypes, clearTree];

const commandOf = (procedure: { id: number; version: number }, batch: Uint8Array): Uint8Array =>
  writeCommandHead(new BinaryWriter(16 + batch.length), procedure.id, procedure.version)
    .raw(batch)
    .take();

/** `batch` holds nodes as `writeImportedNode` writes them. */
export const importNodesCommand = (batch: Uint8Array): Uint8Array => commandOf(importNodes, batch);
/** `batch` holds types as `writeImportedType` writes them. */
export const importTypesCommand = (batch: Uint8Array): Uint8Array => commandOf(importTypes, batch);
export const clearTreeCommand = (): Uint8Array => commandOf(clearTree, new Uint8Array(0));
