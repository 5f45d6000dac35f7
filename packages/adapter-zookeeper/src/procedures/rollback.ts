import {
  BinaryFormatError,
  BinaryWriter,
  type ByteString,
  ProcedureFamily,
  writeCommandHead,
} from '@lockstep/model';
import { SINCE } from '@lockstep/model/internal';
import type { Procedure } from '@lockstep/state-machine';
import { type Acl, readAcl, writeAcl } from '../state/acl.ts';
import { callerChange } from '../state/admin-change.ts';
import { findNode } from '../state/tree.ts';
import { ErrorCode } from '../wire/errors.ts';
import { applyWrite } from './admin-write.ts';

interface RestoredNode {
  readonly path: ByteString;
  /** The required mzxid, or 0 if the node must not exist. */
  readonly ifZxid: number;
  /** Undefined deletes the node. */
  readonly data: Uint8Array | null | undefined;
  /** Used only if the node is created. */
  readonly acl: Acl;
}

const Data = { Deleted: 0, Null: 1, Bytes: 2 } as const;

/** Writes all nodes or none, for `lockstep rollback`. Its result is an `ErrorCode`. */
export const rollback: Procedure<readonly RestoredNode[], number> = {
  id: ProcedureFamily.ZooKeeper + 34,
  version: 1,
  since: SINCE.trackedPrefixes,
  name: 'zookeeper.rollback',
  readOnly: false,
  describe: (nodes) => ({ keys: nodes.map(({ path }) => path) }),
  decode(reader) {
    const nodes: RestoredNode[] = [];
    for (let left = reader.varint(); left > 0; left--) {
      const [path, ifZxid, tag] = [reader.byteString(), reader.varint(), reader.u8()];
      if (tag > Data.Bytes) throw new BinaryFormatError(`data of kind ${tag}`);
      const data = tag === Data.Bytes ? reader.bytes() : tag === Data.Null ? null : undefined;
      nodes.push({ path, ifZxid, data, acl: readAcl(reader) });
    }
    return nodes;
  },
  run(tx, nodes) {
    const change = callerChange(tx);
    for (const { path, ifZxid, data, acl } of nodes) {
      if (!path.startsWith('/')) return ErrorCode.BadArguments;
      if (tx.outOfSpace && data !== undefined) return ErrorCode.QuotaExceeded;
      if ((findNode(tx, path)?.mzxid ?? 0) !== ifZxid) return ErrorCode.BadVersion;
      const error = applyWrite(change, path, data, acl);
      if (error !== ErrorCode.Ok) return error;
    }
    change.commit();
    return ErrorCode.Ok;
  },
};

export function rollbackCommand(nodes: readonly RestoredNode[]): Uint8Array {
  const writer = writeCommandHead(new BinaryWriter(256), rollback.id, rollback.version);
  writer.varint(nodes.length);
  for (const { path, ifZxid, data, acl } of nodes) {
    writer.byteString(path).varint(ifZxid);
    if (data) writer.u8(Data.Bytes).bytes(data);
    else writer.u8(data === null ? Data.Null : Data.Deleted);
    writeAcl(writer, acl);
  }
  return writer.take();
}
