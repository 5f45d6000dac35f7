import type { BinaryReader, BinaryWriter, ByteString, Revision, WallTimeMs } from '@lockstep/model';
import { BinaryFormatError } from '@lockstep/model';
import { isValidPath } from '../wire/paths.ts';
import { type Acl, readAcl, writeAcl } from './acl.ts';
import { NodeMode } from './tree.ts';

/** A znode as another ZooKeeper server has it. Its children follow it as nodes of their own. */
export interface ImportedNode {
  readonly path: ByteString;
  readonly data: ByteString | null;
  readonly acl: Acl;
  readonly czxid: Revision;
  readonly mzxid: Revision;
  readonly pzxid: Revision;
  readonly ctime: WallTimeMs;
  readonly mtime: WallTimeMs;
  readonly version: number;
  readonly aversion: number;
  /** Children ever created, which is the next sequence number. */
  readonly creates: number;
  /** The session of an ephemeral node; 0 otherwise. */
  readonly owner: bigint;
}

/**
 * Turns an imported node into a container or TTL node. Types are set after all nodes have arrived,
 * because the reaper would delete a container whose children are still on their way.
 */
export interface ImportedType {
  readonly path: ByteString;
  /** A node at that path with another czxid is left alone. */
  readonly czxid: Revision;
  /** 0 for a container. */
  readonly ttlMs: number;
  /** How much of the TTL has passed. */
  readonly ageMs: number;
}

export const modeOfType = ({ ttlMs }: ImportedType): NodeMode =>
  ttlMs === 0 ? NodeMode.Container : NodeMode.Ttl;

/** A zxid is an epoch in the upper 32 bits and a counter in the lower ones. */
export const ZXIDS_PER_EPOCH = 2 ** 32;
/** Revisions are exact below 2^53. Half of that range stays free for the new cluster. */
const ZXID_MAX = 2 ** 52 - 1;

export const epochOf = (zxid: Revision): number => Math.floor(zxid / ZXIDS_PER_EPOCH);
export const formatZxid = (zxid: Revision): string => `0x${zxid.toString(16)}`;
export const newestZxid = (node: Pick<ImportedNode, 'czxid' | 'mzxid' | 'pzxid'>): Revision =>
  Math.max(node.czxid, node.mzxid, node.pzxid);

/** Why revisions cannot continue above a zxid; undefined when they can. */
export function zxidProblem(zxid: Revision): string | undefined {
  if (Number.isInteger(zxid) && zxid >= 0 && zxid <= ZXID_MAX) return undefined;
  return (
    `a zxid of epoch ${epochOf(zxid)} cannot be represented; ` +
    `Lockstep supports epochs 0 to ${epochOf(ZXID_MAX)}`
  );
}

/** Why Lockstep cannot store a node; undefined when it can. */
export function nodeProblem(node: ImportedNode): string | undefined {
  if (!isValidPath(node.path)) return 'its path is not valid in ZooKeeper 3.9';
  const isTime = (ms: number): boolean => Number.isSafeInteger(ms) && ms >= 0;
  if (!isTime(node.ctime) || !isTime(node.mtime)) return 'its ctime or mtime is out of range';
  return zxidProblem(node.czxid) ?? zxidProblem(node.mzxid) ?? zxidProblem(node.pzxid);
}

export function writeImportedNode(writer: BinaryWriter, node: ImportedNode): void {
  const { data, owner } = node;
  writer.byteString(node.path).u8((data === null ? 0 : HAS_DATA) | (owner === 0n ? 0 : HAS_OWNER));
  writer.varint(node.czxid).varint(node.mzxid).varint(node.pzxid);
  writer.varint(node.ctime).varint(node.mtime);
  writer.u32(node.version >>> 0).u32(node.aversion >>> 0);
  writer.u32(node.creates >>> 0);
  writeAcl(writer, node.acl);
  if (data !== null) writer.byteString(data);
  if (owner !== 0n) writer.i64(owner);
}

const HAS_DATA = 1;
const HAS_OWNER = 2;

export function readImportedNode(reader: BinaryReader): ImportedNode {
  const path = reader.byteString();
  const flags = reader.u8();
  if (flags > HAS_DATA + HAS_OWNER) throw new BinaryFormatError(`node flags ${flags} are unknown`);
  return {
    path,
    czxid: reader.varint(),
    mzxid: reader.varint(),
    pzxid: reader.varint(),
    ctime: reader.varint(),
    mtime: reader.varint(),
    version: reader.u32() | 0,
    aversion: reader.u32() | 0,
    creates: reader.u32() | 0,
    acl: readAcl(reader),
    data: (flags & HAS_DATA) === 0 ? null : reader.byteString(),
    owner: (flags & HAS_OWNER) === 0 ? 0n : reader.i64(),
  };
}

export function writeImportedType(writer: BinaryWriter, type: ImportedType): void {
  writer.byteString(type.path).varint(type.czxid).varint(type.ttlMs).varint(type.ageMs);
}

export const readImportedType = (reader: BinaryReader): ImportedType => ({
  path: reader.byteString(),
  czxid: reader.varint(),
  ttlMs: reader.varint(),
  ageMs: reader.varint(),
});

/** Reads records up to the end of the input. */
export function readAll<T>(reader: BinaryReader, read: (reader: BinaryReader) => T): T[] {
  const records: T[] = [];
  while (reader.remaining > 0) records.push(read(reader));
  return records;
}
