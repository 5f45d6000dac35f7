import type { ByteString, ClusterTimeMs, Revision, WallTimeMs } from '@lockstep/model';
import type { Acl } from './acl.ts';
import { NodeMode, type NodeValue } from './tree.ts';

/**
 * Updates of a stat record. Each lists all fields in the same order, because spreading the old
 * record costs an extra microsecond, a tenth of a whole setData.
 */

/** For setData. `data` is the result of `dataWithin`. */
export function withData(
  node: NodeValue,
  zxid: Revision,
  data: ByteString | null | undefined,
  dataBytes: number,
  wall: WallTimeMs,
  time: ClusterTimeMs,
): NodeValue {
  return {
    kind: 'node',
    mode: node.mode,
    czxid: node.czxid,
    mzxid: zxid,
    pzxid: node.pzxid,
    ctime: node.ctime,
    mtime: wall,
    version: nextVersion(node.version),
    aversion: node.aversion,
    creates: node.creates,
    children: node.children,
    dataBytes,
    owner: node.owner,
    acl: node.acl,
    ttlMs: node.ttlMs,
    modifiedAt: node.mode === NodeMode.Ttl ? time : 0,
    data,
  };
}

/** For a child's creation (`created` is 1) or deletion (0). cversion is derived from the counts. */
export function withChildren(
  node: NodeValue,
  zxid: Revision,
  created: 0 | 1,
  children: number,
): NodeValue {
  return {
    kind: 'node',
    mode: node.mode,
    czxid: node.czxid,
    mzxid: node.mzxid,
    pzxid: zxid,
    ctime: node.ctime,
    mtime: node.mtime,
    version: node.version,
    aversion: node.aversion,
    creates: (node.creates + created) | 0,
    children,
    dataBytes: node.dataBytes,
    owner: node.owner,
    acl: node.acl,
    ttlMs: node.ttlMs,
    modifiedAt: node.modifiedAt,
    data: node.data,
  };
}

export function withAcl(node: NodeValue, acl: Acl): NodeValue {
  return withFields(node, { acl, aversion: nextVersion(node.aversion) });
}

/** Slower than the functions above, so only for rare changes. */
export function withFields(node: NodeValue, fields: Partial<NodeValue>): NodeValue {
  const writtenOut = withChildren(node, node.pzxid, 0, node.children);
  return Object.assign(writtenOut, fields);
}

/** Versions are int32 and skip -1, which means "any" to clients (ZOOKEEPER-4743). */
function nextVersion(version: number): number {
  const next = (version + 1) | 0;
  return next === -1 ? 0 : next;
}
