import type { ByteString, ClusterTimeMs, Revision, WallTimeMs } from '@lockstep/model';
import type { Acl } from './acl.ts';
import type { NodeMode, NodeValue } from './tree.ts';

const PERSISTENT: typeof NodeMode.Persistent = 0;
const EPHEMERAL: typeof NodeMode.Ephemeral = 1;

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

/** The same for an ephemeral node, such as a lock's. */
class FreshEphemeral extends FreshNode {
  readonly session: bigint;

  constructor(node: NodeValue) {
    super(node);
    this.session = node.owner;
  }

  override get mode(): NodeMode {
    return EPHEMERAL;
  }

  override get owner(): bigint {
    return this.session;
  }
}

/** An ephemeral node after a setData or setACL. It never has children. */
class ChangedEphemeral extends FreshEphemeral {
  readonly changedZxid: Revision;
  readonly changedAt: WallTimeMs;
  readonly dataVersion: number;
  readonly aclVersion: number;

  constructor(node: NodeValue) {
    super(node);
    this.changedZxid = node.mzxid;
    this.changedAt = node.mtime;
    this.dataVersion = node.version;
    this.aclVersion = node.aversion;
  }

  override get mzxid(): Revision {
    return this.changedZxid;
  }

  override get mtime(): WallTimeMs {
    return this.changedAt;
  }

  override get version(): number {
    return this.dataVersion;
  }

  override get aversion(): number {
    return this.aclVersion;
  }
}

/** The node in the smallest form that can hold it. */
export function smallest(node: NodeValue): NodeValue {
  const { czxid, mode } = node;
  // A multi may change what it has created, at the same revision. So the counts matter too.
  const isLeaf = node.pzxid === czxid && (node.creates | node.children) === 0;
  if (!isLeaf || node.data === undefined) return node;
  const isUnchanged =
    node.mzxid === czxid && node.mtime === node.ctime && (node.version | node.aversion) === 0;
  if (mode === EPHEMERAL)
    return isUnchanged ? new FreshEphemeral(node) : new ChangedEphemeral(node);
  return mode === PERSISTENT && isUnchanged ? new FreshNode(node) : node;
}
