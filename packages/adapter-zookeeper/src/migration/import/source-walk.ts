import type { ByteString } from '@lockstep/model';
import { readAclVector } from '../../requests/records.ts';
import { type Acl, internAcl, OPEN_ACL, permits } from '../../state/acl.ts';
import type { ImportedNode } from '../../state/imported-node.ts';
import type { Stat } from '../../state/tree.ts';
import { ErrorCode } from '../../wire/errors.ts';
import { JuteReader } from '../../wire/jute.ts';
import { OpCode, Permission } from '../../wire/opcodes.ts';
import { childPath } from '../../wire/paths.ts';
import { type Reply, type SourceConnection, STAT_BYTES, unexpected } from './source-connection.ts';

/** What getACL reveals about a node. */
export interface SourceNode {
  readonly path: ByteString;
  readonly acl: Acl;
  readonly stat: Stat;
  /** The stat in its wire encoding. */
  readonly statBytes: Buffer;
}

export interface Visitor {
  /** Parents are visited before their children. Returns the nodes to descend into. */
  visit(nodes: SourceNode[]): Promise<readonly SourceNode[]> | readonly SourceNode[];
  /** The session may not read this node, or may not list its children. */
  denied(path: ByteString): void;
}

/** Requests in flight. ZooKeeper stops reading at 1,000 outstanding requests of all clients. */
const WINDOW = 500;
/** Limit on the child names listed in one round. The last parent may exceed it. */
const NAMES_MAX = 20_000;

/** A node's children that are not visited yet, kept as the bytes of the reply. */
interface Listing {
  readonly parent: ByteString;
  readonly names: JuteReader;
  left: number;
}

/**
 * Walks a subtree depth first with pipelined requests. Memory grows with the depth and the longest
 * list of children, not with the size of the tree. Nodes that are deleted meanwhile are left out.
 */
export async function walkSource(
  source: SourceConnection,
  root: ByteString,
  visitor: Visitor,
): Promise<void> {
  const listings: Listing[] = [];
  const unlisted: Pick<SourceNode, 'path' | 'stat'>[] = [];
  let paths = [root];
  while (paths.length > 0 || unlisted.length > 0) {
    const replies = await source.ask(OpCode.GetAcl, paths);
    const nodes = paths.flatMap((path, i) =>
      isFound(replies[i]!, path, visitor) ? [sourceNodeOf(path, replies[i]!.body)] : [],
    );
    const waiting = unlisted.length;
    for (const { path, stat } of await visitor.visit(nodes)) {
      if (stat.numChildren > 0) unlisted.push({ path, stat });
    }
    // Parents are listed when a window of them has gathered, or when nothing else is left.
    if (unlisted.length > Math.max(waiting, WINDOW - 1) || listings.length === 0) {
      const parents = takeLast(unlisted);
      const lists = await source.ask(OpCode.GetChildren, parents);
      parents.forEach((parent, i) => {
        if (!isFound(lists[i]!, parent, visitor)) return;
        const names = new JuteReader(lists[i]!.body);
        const left = names.count();
        if (left > 0) listings.push({ parent, names, left });
      });
    }
    paths = takePaths(listings);
  }
}

function takeLast(unlisted: Pick<SourceNode, 'path' | 'stat'>[]): ByteString[] {
  const parents: ByteString[] = [];
  for (let names = 0; names < NAMES_MAX && parents.length < WINDOW && unlisted.length > 0;) {
    const { path, stat } = unlisted.pop()!;
    parents.push(path);
    names += stat.numChildren;
  }
  return parents;
}

function takePaths(listings: Listing[]): ByteString[] {
  const paths: ByteString[] = [];
  while (paths.length < WINDOW && listings.length > 0) {
    const listing = listings.at(-1)!;
    paths.push(childPath(listing.parent, listing.names.string() ?? ''));
    if (--listing.left === 0) listings.pop();
  }
  return paths;
}

/** Whether a reply has a body. Reports a node that may not be read. */
export function isFound({ error }: Reply, path: ByteString, visitor: Visitor): boolean {
  if (error === ErrorCode.NoAuth) visitor.denied(path);
  else if (error !== ErrorCode.Ok && error !== ErrorCode.NoNode) throw unexpected(error);
  return error === ErrorCode.Ok;
}

/** ZooKeeper treats an empty ACL as open. */
export function readSourceAcl(reader: JuteReader): Acl {
  const acl = readAclVector(reader);
  return acl === null || acl.length === 0 ? OPEN_ACL : internAcl(acl);
}

function sourceNodeOf(path: ByteString, body: Buffer): SourceNode {
  const reader = new JuteReader(body);
  const acl = readSourceAcl(reader);
  const stat: Stat = {
    czxid: reader.long(),
    mzxid: reader.long(),
    ctime: reader.long(),
    mtime: reader.long(),
    version: reader.int(),
    cversion: reader.int(),
    aversion: reader.int(),
    ephemeralOwner: reader.id(),
    dataLength: reader.int(),
    numChildren: reader.int(),
    pzxid: reader.long(),
  };
  return { path, acl, stat, statBytes: body.subarray(-STAT_BYTES) };
}

/** Without the ADMIN permission, a session sees `x` in place of each password hash. */
export const hasMaskedDigest = (acl: Acl): boolean =>
  acl.some(({ scheme, id }) => scheme === 'digest' && id.endsWith(':x')) &&
  !permits(acl, Permission.Admin, { identities: [] });

export function importedNodeOf(node: SourceNode, data: ByteString | null): ImportedNode {
  const { czxid, mzxid, pzxid, ctime, mtime, version, aversion, cversion, numChildren } = node.stat;
  return {
    path: node.path,
    data,
    acl: node.acl,
    czxid,
    mzxid,
    pzxid,
    ctime,
    mtime,
    version,
    aversion,
    // On the wire, cversion counts creations and deletions.
    creates: (cversion + numChildren) >>> 1,
    owner: 0n,
  };
}
