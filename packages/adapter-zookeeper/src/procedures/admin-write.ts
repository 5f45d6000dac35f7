import {
  BinaryWriter,
  type ByteString,
  ProcedureFamily,
  SINCE,
  writeCommandHead,
} from '@lockstep/model';
import type { Procedure } from '@lockstep/state-machine';
import type { Acl } from '../state/acl.ts';
import { callerChange, createWithParents } from '../state/admin-change.ts';
import { admitCreate } from '../state/locks/bridge-claims.ts';
import { findNode, NodeMode, nodeKey } from '../state/tree.ts';
import type { TreeChange } from '../state/tree-change.ts';
import { ErrorCode } from '../wire/errors.ts';

/** A put or delete through the admin port, which has no session. */
export interface AdminWrite {
  readonly path: ByteString;
  /** Undefined deletes the node. */
  readonly data: Uint8Array | undefined;
  /** The required mzxid, or 0 if the node must not exist. Undefined: no condition. */
  readonly ifZxid: number | undefined;
}

const HAS_DATA = 1;
const HAS_ZXID = 2;
const PERSISTENT = { node: NodeMode.Persistent, parents: NodeMode.Persistent };

/** `acl` is for a node that it creates. */
export function applyWrite(
  change: TreeChange,
  path: ByteString,
  data: Uint8Array | null | undefined,
  acl?: Acl,
): number {
  const target = { path, refusal: ErrorCode.Ok, version: -1 };
  if (data === undefined) return change.apply({ kind: 'delete', ...target }).error;
  if (change.find(nodeKey(path)) !== undefined)
    return change.apply({ kind: 'setData', ...target, data }).error;
  const node = { mode: NodeMode.Persistent, sequential: false, nameable: true, ttlMs: 0, acl: [] };
  admitCreate(change, { kind: 'create', ...target, ...node, data });
  return createWithParents(change, path, data, PERSISTENT, acl);
}

/** Its result is an `ErrorCode`. */
export const adminWrite: Procedure<AdminWrite, number> = {
  id: ProcedureFamily.ZooKeeper + 32,
  version: 1,
  since: SINCE.zookeeperAdminWrites,
  name: 'zookeeper.adminWrite',
  readOnly: false,
  describe: ({ path }) => ({ keys: [path] }),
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
    const change = callerChange(tx);
    const error = applyWrite(change, path, data);
    if (error === ErrorCode.Ok) change.commit();
    return error;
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
