import {
  type BinaryReader,
  type BinaryWriter,
  type ByteString,
  type ClusterTimeMs,
  copyBytes,
  EMPTY_BYTES,
  fromByteString,
  type Revision,
  SINCE,
  toByteString,
  UnknownFormatError,
  type WallTimeMs,
} from '@lockstep/model';
import type { KeyspaceDefinition, StateReader } from '@lockstep/state-machine';
import { type Acl, identityBytes, OPEN_ACL, READ_ACL, readAcl, writeAcl } from './acl.ts';
import { ChildrenIndex } from './children-index.ts';
import { smallest } from './fresh-node.ts';
import { ZOOKEEPER_RECORDS } from './tenant-names.ts';

/** When a node is deleted automatically. */
export const NodeMode = {
  Persistent: 0,
  /** With its session. */
  Ephemeral: 1,
  /** When its last child is gone. */
  Container: 2,
  /** When childless and unchanged for its TTL. */
  Ttl: 3,
} as const;
export type NodeMode = (typeof NodeMode)[keyof typeof NodeMode];

/**
 * A node's stat record. Long data is stored separately, so adding or removing a child does not
 * rewrite it. Fields may be getters: copy with `withFields`, never with a spread.
 */
export interface NodeValue {
  readonly kind: 'node';
  readonly mode: NodeMode;
  /** Revisions of the creation, the last setData and the last change of the children. */
  readonly czxid: Revision;
  readonly mzxid: Revision;
  readonly pzxid: Revision;
  readonly ctime: WallTimeMs;
  readonly mtime: WallTimeMs;
  /** Counts of setData and setACL; int32. */
  readonly version: number;
  readonly aversion: number;
  /** Children ever created: source of sequence numbers; int32, wraps. */
  readonly creates: number;
  readonly children: number;
  readonly dataBytes: number;
  /** Session that owns an ephemeral node; 0 otherwise. */
  readonly owner: bigint;
  readonly acl: Acl;
  /** TTL nodes only: their TTL, and cluster time of the last setData or creation. */
  readonly ttlMs: number;
  readonly modifiedAt: ClusterTimeMs;
  /** Short data. Undefined if the data has its own record, or if a system node has none. */
  readonly data: ByteString | null | undefined;
}

/** The data record of a node; null and empty data are different to clients. */
export interface DataValue {
  readonly kind: 'data';
  readonly bytes: Uint8Array | null;
}

export type TreeValue = NodeValue | DataValue;

/** ZooKeeper's Stat, as clients receive it. */
export interface Stat {
  readonly czxid: Revision;
  readonly mzxid: Revision;
  readonly ctime: WallTimeMs;
  readonly mtime: WallTimeMs;
  readonly version: number;
  readonly cversion: number;
  readonly aversion: number;
  readonly ephemeralOwner: bigint;
  readonly dataLength: number;
  readonly numChildren: number;
  readonly pzxid: Revision;
}

/** A key is a path after one letter, which distinguishes stat records from data records. */
export const nodeKey = (path: ByteString): ByteString => `n${path}`;
/** For a key that will be stored. `+` gives a pair of strings, which would take more memory. */
export const newNodeKey = (path: ByteString, suffix = ''): ByteString =>
  ['n', path, suffix].join('');
export const dataKey = (path: ByteString): ByteString => `d${path}`;

/** Path of a stat record's key; undefined for the key of a data record. */
export function pathOfNodeKey(key: ByteString): ByteString | undefined {
  return key.charCodeAt(0) === NODE_LETTER ? key.slice(1) : undefined;
}

const NODE_LETTER = 110;

/** Every change looks it up, and a literal compares faster than a concatenation. */
export const QUOTA_KEY: ByteString = 'n/zookeeper/quota';

/** A record's first byte: `DATA`, or a node's mode plus a flag for inline data. */
const DATA = 4;
const DATA_WITHIN = 8;
const NULL_WITHIN = 16;

/** Inline data saves a record's memory, but is rewritten with each child created or deleted. */
export const DATA_WITHIN_BYTES_MAX = 512;

/** The data to store inline in the stat record; undefined if it needs its own record. */
export function dataWithin(
  reader: StateReader,
  data: Uint8Array | null,
): ByteString | null | undefined {
  if (reader.featureLevel < SINCE.zookeeperInlineData) return undefined;
  if (data === null) return null;
  if (data.length === 0) return '';
  return data.length > DATA_WITHIN_BYTES_MAX ? undefined : toByteString(data);
}

/**
 * The tree's records, in checkpoint table 32. They are keyed by path: ZooKeeper has no rename, so
 * node ids would only add a counter and a lookup for each level.
 */
export const ZOOKEEPER_KEYSPACE: KeyspaceDefinition<TreeValue> = {
  id: 32,
  name: 'zookeeper',
  history: false,
  ordered: false,
  tenants: ZOOKEEPER_RECORDS,
  // A node's record also changes with its children.
  conflicts: (before, after) =>
    before?.kind !== 'node' ||
    after?.kind !== 'node' ||
    before.version !== after.version ||
    before.aversion !== after.aversion,
  codec: {
    encode(writer, value) {
      if (value.kind === 'node') encodeNode(writer, value);
      else if (value.bytes === null) writer.u8(DATA).u8(0);
      else writer.u8(DATA).u8(1).bytes(value.bytes);
    },
    decode(reader) {
      const tag = reader.u8();
      if (tag !== DATA) return smallest(decodeNode(reader, tag));
      return { kind: 'data', bytes: reader.u8() === 0 ? null : copyBytes(reader.bytes()) };
    },
    sizeBytes(value) {
      return value.kind === 'data' ? (value.bytes?.length ?? 0) : 80 + (value.data?.length ?? 0);
    },
    memoryBytes(value) {
      if (value.kind === 'data') return MEMORY.data + (value.bytes?.length ?? 0);
      const bytes = MEMORY.node + (value.data?.length ?? 0) + aclMemory(value.acl);
      return value.children === 0 ? bytes : bytes + MEMORY.children;
    },
  },
  index: () => new ChildrenIndex(SYSTEM_KEYS),
};

/** Overhead in bytes that the memory limit counts. A change needs a new feature level. */
const MEMORY = { node: 240, children: 500, data: 160, aclEntry: 128 } as const;

/** The open ACL is one shared object. */
function aclMemory(acl: Acl): number {
  if (acl.length === 1 && acl[0]!.scheme === 'world' && acl[0]!.perms === OPEN_ACL[0]!.perms) {
    return 0;
  }
  return (acl.length + 1) * MEMORY.aclEntry + identityBytes(acl);
}

function encodeNode(writer: BinaryWriter, node: NodeValue): void {
  const { mode, data } = node;
  const dataTag = data === undefined ? 0 : data === null ? NULL_WITHIN : DATA_WITHIN;
  writer.u8(mode | dataTag);
  writer.varint(node.czxid).varint(node.mzxid).varint(node.pzxid);
  writer.varint(node.ctime).varint(node.mtime);
  writer.u32(node.version >>> 0).u32(node.aversion >>> 0);
  writer.u32(node.creates >>> 0).varint(node.children);
  writer.varint(node.dataBytes);
  writeAcl(writer, node.acl);
  if (mode === NodeMode.Ephemeral) writer.i64(node.owner);
  if (mode === NodeMode.Ttl) writer.varint(node.ttlMs).f64(node.modifiedAt);
  if (typeof data === 'string') writer.byteString(data);
}

function decodeNode(reader: BinaryReader, tag: number): NodeValue {
  const mode = (tag & 3) as NodeMode;
  const dataTag = tag - mode;
  if (dataTag !== 0 && dataTag !== DATA_WITHIN && dataTag !== NULL_WITHIN) {
    throw new UnknownFormatError(`tree record of kind ${tag}`);
  }
  const czxid = reader.varint();
  const mzxid = reader.varint();
  const pzxid = reader.varint();
  const ctime = reader.varint();
  const mtime = reader.varint();
  const version = reader.u32() | 0;
  const aversion = reader.u32() | 0;
  const creates = reader.u32() | 0;
  const children = reader.varint();
  const dataBytes = reader.varint();
  const acl = readAcl(reader);
  const owner = mode === NodeMode.Ephemeral ? reader.i64() : 0n;
  const ttlMs = mode === NodeMode.Ttl ? reader.varint() : 0;
  const modifiedAt = mode === NodeMode.Ttl ? reader.f64() : 0;
  const data = dataTag === DATA_WITHIN ? reader.byteString() : dataTag === 0 ? undefined : null;
  // All literals of a node name its fields in this order, so that they share one hidden class.
  return {
    kind: 'node',
    mode,
    czxid,
    mzxid,
    pzxid,
    ctime,
    mtime,
    version,
    aversion,
    creates,
    children,
    dataBytes,
    owner,
    acl,
    ttlMs,
    modifiedAt,
    data,
  };
}

const systemNode = (children: number, acl: Acl, aversion: number): NodeValue => ({
  kind: 'node',
  mode: NodeMode.Persistent,
  czxid: 0,
  mzxid: 0,
  pzxid: 0,
  ctime: 0,
  mtime: 0,
  version: 0,
  aversion,
  creates: 0,
  children,
  dataBytes: 0,
  owner: 0n,
  acl,
  ttlMs: 0,
  modifiedAt: 0,
  data: undefined,
});

/**
 * The nodes of a fresh ZooKeeper. Their children were never counted as created, hence the cversions
 * of -1 and -2. A system node gets a record only when it changes, and cannot be deleted.
 */
const SYSTEM_NODES: readonly { readonly key: ByteString; readonly node: NodeValue }[] = [
  { key: nodeKey('/'), node: systemNode(1, OPEN_ACL, 0) },
  { key: nodeKey('/zookeeper'), node: systemNode(2, OPEN_ACL, 0) },
  { key: nodeKey('/zookeeper/config'), node: systemNode(0, READ_ACL, -1) },
  { key: QUOTA_KEY, node: systemNode(0, OPEN_ACL, 0) },
];

const SYSTEM_KEYS: readonly ByteString[] = SYSTEM_NODES.map(({ key }) => key);

/** A Map would hash the key of every new node. */
function systemNodeAt(key: ByteString): NodeValue | undefined {
  for (const system of SYSTEM_NODES) if (system.key === key) return system.node;
  return undefined;
}

export function isSystemPath(path: ByteString): boolean {
  return systemNodeAt(nodeKey(path)) !== undefined;
}

export function findNode(reader: StateReader, path: ByteString): NodeValue | undefined {
  return nodeAt(reader, nodeKey(path));
}

/** Like `findNode`, by key. Reusing a key avoids building and hashing the string again. */
export function nodeAt(reader: StateReader, key: ByteString): NodeValue | undefined {
  return findRecord(reader, key) ?? systemNodeAt(key);
}

/** The stored stat record. Undefined for a system node that has never changed. */
export function findRecord(reader: StateReader, key: ByteString): NodeValue | undefined {
  return reader.get(ZOOKEEPER_KEYSPACE, key)?.value as NodeValue | undefined;
}

/** The data of a node, from its stat record or from one of its own. */
export function readData(
  reader: StateReader,
  path: ByteString,
  node = findNode(reader, path),
): Uint8Array | null {
  const data = node?.data;
  if (data !== undefined) return data === null ? null : fromByteString(data);
  const record = reader.get(ZOOKEEPER_KEYSPACE, dataKey(path));
  return record === undefined ? EMPTY_BYTES : (record.value as DataValue).bytes;
}

export function childrenIndex(reader: StateReader): ChildrenIndex {
  return reader.index<ChildrenIndex>(ZOOKEEPER_KEYSPACE);
}

export function statOf(node: NodeValue): Stat {
  return {
    czxid: node.czxid,
    mzxid: node.mzxid,
    ctime: node.ctime,
    mtime: node.mtime,
    version: node.version,
    cversion: (2 * node.creates - node.children) | 0,
    aversion: node.aversion,
    ephemeralOwner: node.owner,
    dataLength: node.dataBytes,
    numChildren: node.children,
    pzxid: node.pzxid,
  };
}

/** The number of nodes, including the system nodes. */
export function nodeCount(reader: StateReader): number {
  return childrenIndex(reader).nodes;
}
