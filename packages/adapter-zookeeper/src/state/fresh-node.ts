import type { ByteString, ClusterTimeMs, Revision, WallTimeMs } from '@lockstep/model';
import type { Acl } from './acl.ts';
import type { NodeMode, NodeValue } from './tree.ts';

const PERSISTENT: typeof NodeMode.Persistent = 0;

/**
 * A persistent node with short data, unchanged since its creation. Most nodes of a large tree are
 * like this, so it saves memory by storing four fields and deriving the other thirteen.
 */
class FreshNode implements NodeValue {
  readonly czxid: Revision;
  readonly ctime: WallTimeMs;
  readonly acl: Acl;
  readonly data: ByteString | null | undefined;

  constructor({ czxid, ctime, acl, data }: NodeValue) {
    this.czxid = czxid;
    this.ctime = ctime;
    this.acl = acl;
    this.data = data;
  }

  get kind(): 'node' {
    return 'node';
  }

  get mode(): NodeMode {
    return PERSISTENT;
  }

  get mzxid(): Revision {
    return this.czxid;
  }

  get pzxid(): Revision {
    return this.czxid;
  }

  get mtime(): WallTimeMs {
    return this.ctime;
  }

  get version(): number {
    return 0;
  }

  get aversion(): number {
    return 0;
  }

  get creates(): number {
    return 0;
  }

  get children(): number {
    return 0;
  }

  get dataBytes(): number {
    return this.data?.length ?? 0;
  }

  get owner(): bigint {
    return 0n;
  }

  get ttlMs(): number {
    return 0;
  }

  get modifiedAt(): ClusterTimeMs {
    return 0;
  }
}

/** The node in the smallest form that can hold it. */
export function smallest(node: NodeValue): NodeValue {
  const { czxid } = node;
  const isPlain = node.mode === PERSISTENT && node.data !== undefined;
  const isUnchanged = node.mzxid === czxid && node.pzxid === czxid && node.mtime === node.ctime;
  // A multi may change what it has created, at the same revision.
  const counts = node.version | node.aversion | node.creates | node.children;
  return isPlain && isUnchanged && counts === 0 ? new FreshNode(node) : node;
}
