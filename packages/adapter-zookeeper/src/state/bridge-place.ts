import { type ByteString, fromByteString, toByteString } from '@lockstep/model';
import type { QueuePlace } from '@lockstep/state-machine';
import { BRIDGED_OWNER_BYTES_MAX, bindingIndex, hasBindings } from '@lockstep/state-machine';
import { ErrorCode } from '../wire/errors.ts';
import { baseName, isValidPath, parentPath, sequenceSuffix } from '../wire/paths.ts';
import { adminChange, createWithParents } from './admin-change.ts';
import type { CreateOperation } from './operations.ts';
import {
  findNode,
  NodeMode,
  nodeAt,
  nodeKey,
  pathOfNodeKey,
  readData,
  ZOOKEEPER_KEYSPACE,
} from './tree.ts';
import type { TreeChange } from './tree-change.ts';

const DIGITS = 10;
/** How Curator, kazoo and go-zookeeper name the nodes of locks, readers, writers and latches. */
const CONTENDER = /(?:lock-|latch-|__r?lock__|__READ__|__WRIT__)\d{10}$/;
const MIRROR = /\/\d{10}__WRIT__\d{10}__lock__\d{10}(?:\/|$)/;

/** Parents go when they are empty, or each name under a `*` would leave a node for ever. */
const MIRROR_MODES = { node: NodeMode.Persistent, parents: NodeMode.Container };
const CONTAINERS = { node: NodeMode.Container, parents: NodeMode.Container };

/** Curator sorts it by its start, its read-write lock by its middle, and the others by its end. */
const mirrorName = (number: string): ByteString => `${number}__WRIT__${number}__lock__${number}`;

/** The lock recipes: of a parent's children, the one with the lowest sequence number holds. */
export const zookeeperPlace: QueuePlace = {
  name: 'zookeeper',
  form: 'queue',
  keyspace: ZOOKEEPER_KEYSPACE,
  defaultLocation: (name) => (name.startsWith('/') ? name : `/${name}`),
  normalize: (typed) => typed.replace(/(?<=.)\/$/, ''),
  isLocation: (path) =>
    path !== '/' && isValidPath(path) && !/^\/zookeeper(\/|$)/.test(path) && !MIRROR.test(path),
  locate(key) {
    const path = pathOfNodeKey(key);
    if (path === undefined || !CONTENDER.test(path)) return undefined;
    return { location: parentPath(path), isMirror: MIRROR.test(`/${baseName(path)}`) };
  },
  isNewest(reader, key) {
    const parent = findNode(reader, parentPath(key.slice(1)))!;
    return key.slice(-DIGITS) === sequenceSuffix(parent.creates - 1);
  },
  ownerOf(reader, key) {
    const node = nodeAt(reader, key)!;
    const data = readData(reader, key.slice(1), node)?.subarray(0, BRIDGED_OWNER_BYTES_MAX);
    return data?.length ? toByteString(data) : `0x${BigInt.asUintN(64, node.owner).toString(16)}`;
  },
  addMirror(tx, location, { owner, ownKey }) {
    const number = ownKey?.slice(-DIGITS) ?? sequenceSuffix(findNode(tx, location)?.creates ?? 0);
    // The counter has wrapped, so the recipes would sort this node first.
    if (number.startsWith('-')) return undefined;
    const path = `${location}/${mirrorName(number)}`;
    const change = adminChange(tx);
    if (createWithParents(change, path, fromByteString(owner), MIRROR_MODES) !== ErrorCode.Ok)
      return undefined;
    change.commit();
    return nodeKey(path);
  },
  remove(tx, key) {
    const node = nodeAt(tx, key);
    if (node === undefined || node.children > 0) return node === undefined;
    const change = adminChange(tx);
    change.remove(key.slice(1));
    change.commit();
    return true;
  },
};

/**
 * kazoo makes a lock's parent once and relies on it, but one that a mirror made goes when it is
 * empty. So a contender gets its missing parents, if its client may create them.
 */
export function createBridgedParent(
  change: TreeChange,
  { path, sequential }: CreateOperation,
): void {
  const { tx } = change;
  if (!sequential || !hasBindings(tx) || !CONTENDER.test(path + sequenceSuffix(0))) return;
  const parent = parentPath(path);
  const isBridged = bindingIndex(tx).spotAt(ZOOKEEPER_KEYSPACE.id, parent) !== undefined;
  if (!isBridged || !zookeeperPlace.isLocation(parent) || findNode(tx, parent)) return;
  createWithParents(change, parent, null, CONTAINERS);
}
