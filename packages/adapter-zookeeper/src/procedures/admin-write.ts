import { BinaryWriter, type ByteString, ProcedureFamily, writeCommandHead } from '@lockstep/model';
import type { Procedure } from '@lockstep/state-machine';
import { OPEN_ACL } from '../state/acl.ts';
import type { TreeOperation } from '../state/operations.ts';
import { findNode, NodeMode, nodeKey } from '../state/tree.ts';
import { type Requester, TreeChange } from '../state/tree-change.ts';
import { ErrorCode } from '../wire/errors.ts';
import { parentPath } from '../wire/paths.ts';

/** A put or delete through the admin port, which has no session and passes every ACL. */
export interface AdminWrite {
  readonly path: ByteString;
  /** Undefined deletes the node. */
  readonly data: Uint8Array | undefined;
  /** The node's mzxid, 0 if it must be absent. Undefined: any. */
  readonly ifZxid: number | undefined;
}

const HAS_DATA = 1;
const HAS_ZXID = 2;
const SUPER = [{ scheme: 'super', id: '' }];
const ADMINISTRATOR: Requester = { identities: () => SUPER, lease: 0, sessionId: () => 0n };

/** A new node is persistent and takes its parent's ACL. Missing parents are made too. */
function* operationsOf(change: TreeChange, { path, data }: AdminWrite): Iterable<TreeOperation> {
  const refusal = ErrorCode.Ok;
  if (data === undefined) yield { kind: 'delete', path, refusal, version: -1 };
  else if (change.find(nodeKey(path))) yield { kind: 'setData', path, refusal, version: -1, data };
  else {
    const missing = [path];
    let above = parentPath(path);
    for (; change.find(nodeKey(above)) === undefined; above = parentPath(above))
      missing.push(above);
    const acl = change.find(nodeKey(above))?.acl ?? OPEN_ACL;
    const node = { mode: NodeMode.Persistent, sequential: false, nameable: true, ttlMs: 0, acl };
    for (const one of missing.reverse()) {
      yield { kind: 'create', path: one, refusal, ...node, data: one === path ? data : null };
    }
  }
}

/** Its result is an `ErrorCode`. */
export const adminWrite: Procedure<AdminWrite, number> = {
  id: ProcedureFamily.ZooKeeper + 32,
  version: 1,
  since: 3,
  name: 'zookeeper.adminWrite',
  readOnly: false,
  decode(reader) {
    const flags = reader.u8();
    const path = reader.byteString();
    const data = flags & HAS_DATA ? reader.bytes() : undefined;
    return { path, data, ifZxid: flags & HAS_ZXID ? reader.varint() : undefined };
  },
  run(tx, write) {
    const { path, data, ifZxid } = write;
    if (!path.startsWith('/')) return ErrorCode.BadArguments;
    if (tx.outOfSpace && data !== undefined) return ErrorCode.QuotaExceeded;
    const mzxid = findNode(tx, path)?.mzxid ?? 0;
    if (ifZxid !== undefined && ifZxid !== mzxid) return ErrorCode.BadVersion;
    const change = new TreeChange(tx, ADMINISTRATOR);
    for (const operation of operationsOf(change, write)) {
      const { error } = change.apply(operation);
      if (error !== ErrorCode.Ok) return error;
    }
    change.commit();
    return ErrorCode.Ok;
  },
};

export function adminWriteCommand({ path, data, ifZxid }: AdminWrite): Uint8Array {
  const writer = writeCommandHead(new BinaryWriter(256), adminWrite.id, adminWrite.version);
  writer.u8((data === undefined ? 0 : HAS_DATA) | (ifZxid === undefined ? 0 : HAS_ZXID));
  writer.byteString(path);
  if (data !== undefined) writer.bytes(data);
  if (ifZxid !== undefined) writer.varint(ifZxid);
  return writer.take();
}
