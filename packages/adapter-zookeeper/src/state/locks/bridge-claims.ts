// A new node at or below a bridged path must be a contender or a parent. Others are refused.
import type { ByteString } from '@lockstep/model';
import { SINCE } from '@lockstep/model';
import {
  bindingIndex,
  contendersOf,
  hasBindings,
  type StateReader,
  UNSERVED_VISITS_MAX,
  type UnservedClaim,
} from '@lockstep/state-machine';
import { ErrorCode } from '../../wire/errors.ts';
import { baseName, childPath, parentPath, sequenceSuffix } from '../../wire/paths.ts';
import type { CreateOperation } from '../operations.ts';
import { childrenIndex, findNode, NodeMode, nodeKey, ZOOKEEPER_KEYSPACE } from '../tree.ts';
import type { TreeChange } from '../tree-change.ts';
import {
  CONTENDER,
  isKazooReader,
  isMirrorName,
  misreads,
  readableByGo,
  recipeOf,
} from './bridge-recipes.ts';
import { isSequential, KAZOO_GATE } from './recognize.ts';

const CAUSE = {
  atPath:
    'A client created an ephemeral, TTL or sequential node at the bridged path, which must be' +
    ' the parent of the contenders.',
  child:
    'A client created a child that is not named as the locks of Curator, kazoo or ' +
    "go-zookeeper name theirs. ZooKeeper's own election and WriteLock recipes do so.",
  deeper: 'A client created a node more than one level below the bridged path.',
  semaphore:
    "A client used the path as a semaphore, as Curator's InterProcessSemaphoreMutex and " +
    "kazoo's Semaphore do.",
  reader:
    "A client used kazoo's ReadLock, which in some versions waits for later contenders too. " +
    'Use Lock or WriteLock.',
  numbered:
    "A client chose its own sequence number, as Curator's read lock does inside its write lock.",
  wrapped: "The parent's sequence numbers are used up. Delete the parent while the lock is free.",
  misread:
    "A contender could not read a sibling, as go-zookeeper cannot read a LeaderLatch's node. " +
    'Give each library its own parent, and keep other nodes out of it.',
  nested: 'A client created a node among the contenders of a lock, as a nested lock name does.',
  occupied: 'A client that the bridge cannot queue still has an ephemeral node under the path.',
  long: 'A client created a node under a bridged path that is longer than 4 KiB.',
} as const;

/** Bounds the work of creating a lock's missing parents, which is quadratic in the path length. */
export const LOCK_PATH_BYTES_MAX = 4096;

const CHILDREN_PER_STEP = 4;

export const isStrict = (reader: StateReader): boolean =>
  reader.featureLevel >= SINCE.strictBridges;

interface NewNode {
  readonly path: ByteString;
  readonly mode: NodeMode;
  readonly sequential: boolean;
}

/** Finds the name of the lock that is bridged at a path, or at one of its ancestors. */
interface Bridged {
  at(path: ByteString): ByteString | undefined;
  above(path: ByteString): ByteString | undefined;
}

function bridgedPaths(reader: StateReader): Bridged {
  const index = bindingIndex(reader);
  return {
    at: (path) => index.placeAt(ZOOKEEPER_KEYSPACE.id, path)?.lock.name,
    above: (path) => index.placeAbove(ZOOKEEPER_KEYSPACE.id, path)?.lock.name,
  };
}

const claimOf = (lock: ByteString, key: ByteString, cause: string): UnservedClaim => ({
  lock,
  place: 'zookeeper',
  key,
  cause,
});

const isPlain = ({ path, mode, sequential }: NewNode): boolean =>
  !sequential &&
  !CONTENDER.test(path) &&
  (mode === NodeMode.Persistent || mode === NodeMode.Container);

function childCause({ path, sequential }: NewNode): string {
  if (isKazooReader(path)) return CAUSE.reader;
  if (!sequential && CONTENDER.test(path)) return CAUSE.numbered;
  if (sequential && !isSequential(path)) return CAUSE.wrapped;
  return /\/(?:locks|leases(?:\/[^/]*)?|[0-9a-f]{32})$/.test(path) ? CAUSE.semaphore : CAUSE.child;
}

/** Why a node is refused, judged by its path and mode alone. */
function unservedNode(bridged: Bridged, node: NewNode): UnservedClaim | undefined {
  const { path } = node;
  const parent = parentPath(path);
  const guarded = parent.endsWith(KAZOO_GATE) && bridged.at(parent.slice(0, -KAZOO_GATE.length));
  if (guarded) return claimOf(guarded, path, CAUSE.semaphore);
  const isQueueable = node.sequential && recipeOf(baseName(path)) !== undefined;
  const [own, parents] = [bridged.at(path), bridged.at(parent)];
  if (own !== undefined && isPlain(node)) return undefined;
  if (parents !== undefined) {
    return isQueueable ? undefined : claimOf(parents, path, childCause(node));
  }
  if (own !== undefined) return isQueueable ? undefined : claimOf(own, path, CAUSE.atPath);
  const above = bridged.above(path);
  if (above === undefined) return undefined;
  return claimOf(above, path, /\/(?:locks|leases)$/.test(parent) ? CAUSE.semaphore : CAUSE.deeper);
}

/**
 * Whether a child from before feature level 4 may hold the lock. The bridge never queued that
 * child, so it admits no contender until the child is deleted.
 */
export function isOccupied(reader: StateReader, parent: ByteString): boolean {
  return childrenIndex(reader)
    .list(parent)
    .some((name) => {
      if (CONTENDER.test(name)) return false;
      const { mode, children } = findNode(reader, childPath(parent, name))!;
      return mode === NodeMode.Ephemeral || (name === 'leases' && children > 0);
    });
}

/** The lock whose contenders would misread the sibling that creating `path` adds, if any. */
export function disturbedLock(
  reader: StateReader,
  path: ByteString,
  hasData = false,
): ByteString | undefined {
  let added: ByteString | undefined;
  for (let at = path; findNode(reader, at) === undefined; at = parentPath(at)) added = at;
  const bridged = added && bindingIndex(reader).placeAt(ZOOKEEPER_KEYSPACE.id, parentPath(added));
  if (!bridged) return undefined;
  // kazoo's lease recipes record their holder in a child, which they write under the lock.
  const isRecord = hasData && added === path;
  const isDisturbed = contendersOf(reader, bridged.lock.name).some(
    ({ place, key }) =>
      place === bridged.place && (isRecord || misreads(baseName(key), baseName(added!))),
  );
  return isDisturbed ? bridged.lock.name : undefined;
}

/** A parent's children without mirrors, after the earlier operations of the same multi. */
function siblingsIn(change: TreeChange, parent: ByteString): ByteString[] {
  const names = new Set(childrenIndex(change.tx).list(parent));
  let visits = names.size;
  for (const [path, node] of change.all()) {
    visits++;
    if (parentPath(path) !== parent) continue;
    if (node === undefined) names.delete(baseName(path));
    else names.add(baseName(path));
  }
  change.tx.spend(Math.floor(visits / CHILDREN_PER_STEP));
  return [...names].filter((name) => !isMirrorName(name));
}

function contenderCause(
  reader: StateReader,
  path: ByteString,
  siblings: readonly ByteString[],
): string | undefined {
  const [parent, name] = [parentPath(path), baseName(path)];
  if (disturbedLock(reader, parent) !== undefined) return CAUSE.nested;
  if (isOccupied(reader, parent)) return CAUSE.occupied;
  const parsesAll = recipeOf(name) === 'go' || recipeOf(name) === 'plain';
  // Curator may sort an earlier contender after its own node, but still waits for its mirror.
  const clashes = (other: ByteString): boolean =>
    CONTENDER.test(other)
      ? misreads(other, name) || (parsesAll && misreads(name, other))
      : misreads(name, other);
  return siblings.some(clashes) ? CAUSE.misread : undefined;
}

/**
 * Runs before a client's create, and returns the operation to apply. Undoes the transaction if the
 * node could be a claim that the bridge cannot queue.
 */
export function admitCreate(change: TreeChange, operation: CreateOperation): CreateOperation {
  const { tx } = change;
  const { mode, sequential, nameable, refusal } = operation;
  if (!hasBindings(tx) || !isStrict(tx) || !nameable || refusal !== ErrorCode.Ok) return operation;
  const parent = parentPath(operation.path);
  const number = sequential ? sequenceSuffix(change.find(nodeKey(parent))?.creates ?? 0) : '';
  const node = { path: operation.path + number, mode, sequential };
  // Libraries create a parent without checking for it first, and expect NodeExists.
  if (isPlain(node) && change.find(nodeKey(node.path)) !== undefined) return operation;
  const bridged = bridgedPaths(tx);
  const unserved = unservedNode(bridged, node);
  if (unserved !== undefined) tx.bridge.reject(unserved);
  const lock = bridged.at(parent);
  if (lock === undefined) return operation;
  if (parent.length > LOCK_PATH_BYTES_MAX) tx.bridge.reject(claimOf(lock, node.path, CAUSE.long));
  if (!sequential) {
    const outer = disturbedLock(tx, node.path, Boolean(operation.data?.length));
    return outer ? tx.bridge.reject(claimOf(outer, node.path, CAUSE.nested)) : operation;
  }
  const siblings = siblingsIn(change, parent);
  // A LeaderLatch only logs a refusal, but accepts the name in the reply. So rename its node.
  const isRenamed =
    recipeOf(baseName(node.path)) === 'latch' && siblings.some((one) => recipeOf(one) === 'go');
  const stem = isRenamed ? readableByGo(operation.path, number) : operation.path;
  const cause = contenderCause(tx, stem + number, siblings);
  if (cause !== undefined) tx.bridge.reject(claimOf(lock, node.path, cause));
  return isRenamed ? { ...operation, path: stem } : operation;
}

/** See `Place.unserved`. The place need not be bridged yet. */
export function unservedNodes(
  reader: StateReader,
  location: ByteString,
  isPattern: boolean,
  limit: number,
): UnservedClaim[] {
  const named = (path: ByteString): ByteString => bridgedPaths(reader).at(path) ?? path;
  const isPlace = (path: ByteString): boolean =>
    isPattern ? path.startsWith(location) : path === location;
  const bridged: Bridged = {
    at: (path) => (isPlace(path) ? named(path) : bridgedPaths(reader).at(path)),
    above: (path) => (path.startsWith(`${location}/`) ? named(location) : undefined),
  };
  const index = childrenIndex(reader);
  const childrenOf = (path: ByteString): ByteString[] =>
    index.list(path).map((name) => childPath(path, name));
  const paths = isPattern ? childrenOf(parentPath(location)).filter(isPlace) : [location];
  if (!isPattern) paths.push(location + KAZOO_GATE);
  const claims: UnservedClaim[] = [];
  for (let left = UNSERVED_VISITS_MAX; left > 0 && paths.length > 0; left--) {
    const path = paths.pop()!;
    const node = findNode(reader, path);
    if (node === undefined || isMirrorName(baseName(path))) continue;
    // The tree does not record how a node got its number, and a lock's name may end in digits.
    const sequential = CONTENDER.test(path);
    const claim = unservedNode(bridged, { path, mode: node.mode, sequential });
    if (claim !== undefined && claims.push(claim) >= limit) break;
    if (node.children > 0) paths.push(...childrenOf(path).slice(0, left));
  }
  return claims;
}
