import { crc32 } from 'node:zlib';
import { type ByteString, fromByteString, type Revision } from '@lockstep/model';
import { OPEN_ACL, READ_ACL } from '../../state/acl.ts';
import { CONFIG_PATH } from '../../state/cluster-config.ts';
import { FrameWriter } from '../../wire/jute.ts';
import { parentPath } from '../../wire/paths.ts';
import type { Change, DataSink, LoggedTransaction, StoredNode } from './stored-node.ts';

type Create = Extract<Change, { kind: 'create' }>;

const newNode = (
  { path, data, acl, owner }: Pick<Create, 'path' | 'data' | 'acl' | 'owner'>,
  zxid: Revision,
  time: number,
): StoredNode => ({
  path,
  data,
  acl,
  czxid: zxid,
  mzxid: zxid,
  ctime: time,
  mtime: time,
  version: 0,
  creates: 0,
  aversion: 0,
  owner,
  pzxid: zxid,
});

/**
 * ZooKeeper's tree and sessions. Writes continue while ZooKeeper saves a snapshot, so each node in
 * it may already reflect transactions that the log repeats. Replay therefore ignores nodes that are
 * missing or already there, and never lowers a parent's counters.
 */
export class ReplayedTree implements DataSink {
  readonly nodes = new Map<ByteString, StoredNode>();
  /** Timeouts by session id. */
  readonly sessions = new Map<bigint, number>();
  readonly #ephemerals = new Map<bigint, Set<ByteString>>();

  constructor() {
    for (const path of ['/', '/zookeeper', '/zookeeper/quota']) {
      this.addNode(newNode({ path, data: '', acl: OPEN_ACL, owner: 0n }, 0, 0));
    }
    const config = newNode({ path: CONFIG_PATH, data: '', acl: READ_ACL, owner: 0n }, 0, 0);
    this.addNode({ ...config, aversion: -1 });
  }

  addSession(id: bigint, timeoutMs: number): void {
    this.sessions.set(id, timeoutMs);
  }

  addNode(node: StoredNode): void {
    this.nodes.set(node.path, node);
    if (node.owner === 0n) return;
    const paths = this.#ephemerals.get(node.owner) ?? new Set();
    this.#ephemerals.set(node.owner, paths.add(node.path));
  }

  apply({ changes, zxid, time }: LoggedTransaction): void {
    for (const change of changes) {
      if (change.kind === 'create') this.#create(change, zxid, time);
      else if (change.kind === 'delete') this.#delete(change.path, zxid);
      else if (change.kind === 'openSession') this.addSession(change.id, change.timeoutMs);
      else if (change.kind === 'closeSession') this.#closeSession(change.id, zxid);
      else this.#update(change, zxid, time);
    }
  }

  #create(change: Create, zxid: Revision, time: number): void {
    const parent = this.nodes.get(parentPath(change.path));
    if (parent === undefined) return;
    const present = this.nodes.get(change.path);
    if (present === undefined) this.addNode(newNode(change, zxid, time));
    else present.acl = change.acl;
    const creates = change.parentCreates === -1 ? parent.creates + 1 : change.parentCreates;
    if (creates <= parent.creates) return;
    parent.creates = creates;
    parent.pzxid = zxid;
  }

  #delete(path: ByteString, zxid: Revision): void {
    const parent = this.nodes.get(parentPath(path));
    if (parent !== undefined) parent.pzxid = Math.max(parent.pzxid, zxid);
    const node = this.nodes.get(path);
    if (node === undefined) return;
    this.nodes.delete(path);
    this.#ephemerals.get(node.owner)?.delete(path);
  }

  #update(
    change: Extract<Change, { kind: 'setData' | 'setAcl' }>,
    zxid: Revision,
    time: number,
  ): void {
    const node = this.nodes.get(change.path);
    if (node === undefined) return;
    if (change.kind === 'setAcl') {
      node.acl = change.acl;
      node.aversion = change.version;
      return;
    }
    node.data = change.data;
    node.version = change.version;
    node.mzxid = zxid;
    node.mtime = time;
  }

  #closeSession(id: bigint, zxid: Revision): void {
    for (const path of this.#ephemerals.get(id) ?? []) this.#delete(path, zxid);
    this.#ephemerals.delete(id);
    this.sessions.delete(id);
  }

  /** ZooKeeper's digest: the sum of a CRC-32 of each node's path, data and stat. */
  digest(): bigint {
    const frames = new FrameWriter();
    let sum = 0n;
    for (const node of this.nodes.values()) {
      if (node.path.startsWith('/zookeeper/')) continue;
      frames.long(node.czxid).long(node.mzxid).long(node.pzxid).long(node.ctime).long(node.mtime);
      frames.int(node.version).int(node.creates).int(node.aversion).id(node.owner);
      const path = node.path === '/' ? '' : node.path;
      const start = crc32(fromByteString(`${path}${node.data ?? ''}`));
      sum += BigInt(frames.take().reduce((crc, chunk) => crc32(chunk, crc), start));
    }
    return sum;
  }
}
