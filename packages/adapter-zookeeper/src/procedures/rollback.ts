import {
  BinaryFormatError,
  type BinaryReader,
  BinaryWriter,
  type ByteString,
  ProcedureFamily,
  SINCE,
  writeCommandHead,
} from '@lockstep/model';
import type { Procedure, Transaction } from '@lockstep/state-machine';
import { type Acl, readAcl, writeAcl } from '../state/acl.ts';
import { callerChange } from '../state/admin-change.ts';
import { findNode, nodeKey } from '../state/tree.ts';
import type { TreeChange } from '../state/tree-change.ts';
import { ErrorCode } from '../wire/errors.ts';
import { applyWrite } from './admin-write.ts';

interface RestoredNode {
  readonly path: ByteString;
  /** The required mzxid, or 0 if the node must not exist. */
  readonly ifZxid: number;
  /** Undefined deletes the node. */
  readonly data: Uint8Array | null | undefined;
  /** Version 1 uses it only if the node is created. */
  readonly acl: Acl;
  /** Version 2 raises the node's sequence number to this. */
  readonly counter: number;
}

const Data = { Deleted: 0, Null: 1, Bytes: 2 } as const;

function readNodes(reader: BinaryReader, hasCounters: boolean): RestoredNode[] {
  const nodes: RestoredNode[] = [];
  for (let left = reader.varint(); left > 0; left--) {
    const [path, ifZxid, tag] = [reader.byteString(), reader.varint(), reader.u8()];
    if (tag > Data.Bytes) throw new BinaryFormatError(`data of kind ${tag}`);
    const data = tag === Data.Bytes ? reader.bytes() : tag === Data.Null ? null : undefined;
    const acl = readAcl(reader);
    nodes.push({ path, ifZxid, data, acl, counter: hasCounters ? reader.u32() : 0 });
  }
  return nodes;
}

function draftData(tx: Transaction, change: TreeChange, nodes: readonly RestoredNode[]): number {
  for (const { path, ifZxid, data, acl } of nodes) {
    if (!path.startsWith('/')) return ErrorCode.BadArguments;
    if (tx.outOfSpace && data !== undefined) return ErrorCode.QuotaExceeded;
    if ((findNode(tx, path)?.mzxid ?? 0) !== ifZxid) return ErrorCode.BadVersion;
    const error = applyWrite(change, path, data, acl);
    if (error !== ErrorCode.Ok) return error;
  }
  return ErrorCode.Ok;
}

const isSameAcl = (a: Acl, b: Acl): boolean =>
  a.length === b.length &&
  a.every(({ scheme, id, perms }, at) => {
    const other = b[at]!;
    return scheme === other.scheme && id === other.id && perms === other.perms;
  });

/** It follows the data, because an old ACL may forbid a tenant's writes. */
function draftAclsAndCounters(change: TreeChange, nodes: readonly RestoredNode[]): number {
  for (const { path, data, acl, counter } of nodes) {
    const node = change.find(nodeKey(path));
    if (data === undefined || node === undefined) continue;
    change.raiseCounter(path, counter);
    if (isSameAcl(node.acl, acl)) continue;
    const { error } = change.apply({
      kind: 'setAcl',
      path,
      refusal: ErrorCode.Ok,
      version: -1,
      acl,
    });
    if (error !== ErrorCode.Ok) return error;
  }
  return ErrorCode.Ok;
}

/** Writes all nodes or none, for `lockstep rollback`. Its result is an `ErrorCode`. */
const rollbackOf = (version: 1 | 2, since: number): Procedure<readonly RestoredNode[], number> => ({
  id: ProcedureFamily.ZooKeeper + 34,
  version,
  since,
  name: 'zookeeper.rollback',
  readOnly: false,
  describe: (nodes) => ({ keys: nodes.map(({ path }) => path) }),
  decode: (reader) => readNodes(reader, version === 2),
  run(tx, nodes) {
    const change = callerChange(tx);
    let error = draftData(tx, change, nodes);
    if (error === ErrorCode.Ok && version === 2) error = draftAclsAndCounters(change, nodes);
    if (error === ErrorCode.Ok) change.commit();
    return error;
  },
});

export const rollback = rollbackOf(1, SINCE.trackedPrefixes);
export const rollbackWithAcls = rollbackOf(2, SINCE.storedChanges);

export function rollbackCommand(nodes: readonly RestoredNode[]): Uint8Array {
  const { id, version } = rollbackWithAcls;
  const writer = writeCommandHead(new BinaryWriter(256), id, version).varint(nodes.length);
  for (const { path, ifZxid, data, acl, counter } of nodes) {
    writer.byteString(path).varint(ifZxid);
    if (data) writer.u8(Data.Bytes).bytes(data);
    else writer.u8(data === null ? Data.Null : Data.Deleted);
    writeAcl(writer, acl);
    writer.u32(counter);
  }
  return writer.take();
}
