import { type ByteString, EMPTY_BYTES, type Revision } from '@lockstep/model';
import {
  type AclAuthor,
  type AclEntry,
  identityBytes,
  OPEN_ACL,
  resolveAcl,
} from '../state/acl.ts';
import type { CreateOperation, TreeOperation } from '../state/operations.ts';
import { isSystemPath, NodeMode } from '../state/tree.ts';
import { ErrorCode } from '../wire/errors.ts';
import { JuteError, type JuteReader } from '../wire/jute.ts';
import { OpCode } from '../wire/opcodes.ts';
import { isValidPath } from '../wire/paths.ts';
import { readAclVector, readMultiHeader, readPath } from './records.ts';

/** A write. Its request `type` determines the shape of the reply. */
export interface ChangeRequest {
  readonly kind: 'change';
  readonly type: number;
  readonly operation: Exclude<TreeOperation, { kind: 'check' }>;
}

export interface MultiRequest {
  readonly kind: 'multi';
  readonly operations: readonly TreeOperation[];
  /** The request type of each operation, which determines the shape of its result. */
  readonly types: readonly number[];
}

/** A read of one path. `watch` is false for operations that have no such flag. */
export interface ReadRequest {
  readonly kind: 'read';
  readonly type: number;
  readonly path: ByteString;
  readonly watch: boolean;
  /** Set for a node outside a tenant's prefixes. */
  readonly shows?: 'nothing' | 'existence';
}

export interface SetWatchesRequest {
  readonly kind: 'setWatches';
  readonly since: Revision;
  readonly data: readonly ByteString[];
  readonly exist: readonly ByteString[];
  readonly child: readonly ByteString[];
  readonly persistent: readonly ByteString[];
  readonly recursive: readonly ByteString[];
  /** The error of the reply, if some of the client's paths were left out. */
  readonly error?: number;
}

export interface CloseRequest {
  readonly kind: 'closeSession';
}

/** Either servers that join and leave, or the whole new list. `version` -1 matches any version. */
export interface ReconfigRequest {
  readonly kind: 'reconfig';
  readonly joining: string;
  readonly leaving: string;
  readonly members: string;
  readonly version: number;
}

/**
 * What a request must wait for: its log entry, or a read index. Undefined means that it is
 * evaluated locally as soon as the connection's earlier requests are answered.
 */
export function needsOf(
  { kind }: Request,
  linearizableReads: boolean,
): 'log' | 'read-index' | undefined {
  if (kind === 'change' || kind === 'multi' || kind === 'closeSession') return 'log';
  if (kind === 'sync' || kind === 'reconfig') return 'read-index';
  const reads = kind === 'read' || kind === 'multiRead';
  return reads && linearizableReads ? 'read-index' : undefined;
}

export type Request =
  | ChangeRequest
  | MultiRequest
  | ReadRequest
  | SetWatchesRequest
  | { readonly kind: 'multiRead'; readonly reads: readonly ReadRequest[] }
  | { readonly kind: 'sync'; readonly path: ByteString | null }
  | { readonly kind: 'auth'; readonly scheme: ByteString; readonly credentials: Uint8Array }
  | { readonly kind: 'addWatch'; readonly path: ByteString; readonly mode: number }
  | {
      readonly kind: 'checkWatches' | 'removeWatches';
      readonly path: ByteString;
      readonly type: number;
    }
  | CloseRequest
  | ReconfigRequest
  | { readonly kind: 'sasl'; readonly token: Uint8Array }
  | { readonly kind: 'ping' | 'whoAmI' }
  /** Answered with an error, in request order. */
  | { readonly kind: 'refused'; readonly error: number; readonly closes?: true }
  /** An unknown type: answered with -6 and zxid -1, then the connection is closed. */
  | { readonly kind: 'unknown' };

/**
 * Decodes a request's body, after its header. The author's identities replace the scheme `auth` in
 * new ACLs. Data is a view on the frame. Throws JuteError, which is answered with -5.
 */
export function readRequest(type: number, reader: JuteReader, author: AclAuthor): Request {
  switch (type) {
    case OpCode.Ping:
      return { kind: 'ping' };
    case OpCode.Exists:
    case OpCode.GetData:
    case OpCode.GetChildren:
    case OpCode.GetChildren2:
      return { kind: 'read', type, path: readPath(reader), watch: reader.bool() };
    case OpCode.GetAcl:
    case OpCode.GetAllChildrenNumber:
      return { kind: 'read', type, path: readPath(reader), watch: false };
    case OpCode.GetEphemerals:
      return { kind: 'read', type, path: reader.string() ?? '', watch: false };
    case OpCode.Sync:
      return { kind: 'sync', path: reader.string() };
    case OpCode.Multi:
      return readMulti(reader, author);
    case OpCode.MultiRead:
      return readMultiRead(reader);
    case OpCode.Reconfig: {
      const joining = reader.string() ?? '';
      const leaving = reader.string() ?? '';
      const members = reader.string() ?? '';
      return { kind: 'reconfig', joining, leaving, members, version: reader.long() };
    }
    case OpCode.CloseSession:
      return { kind: 'closeSession' };
    case OpCode.Check:
      return { kind: 'unknown' };
    default:
      return readConnectionRequest(type, reader) ?? readChange(type, reader, author);
  }
}

/** Requests about the connection and its watches. */
function readConnectionRequest(type: number, reader: JuteReader): Request | undefined {
  switch (type) {
    case OpCode.Auth: {
      reader.int();
      const scheme = reader.string() ?? '';
      return { kind: 'auth', scheme, credentials: reader.buffer() ?? EMPTY_BYTES };
    }
    case OpCode.SetWatches:
    case OpCode.SetWatches2: {
      const head = {
        kind: 'setWatches' as const,
        since: reader.long(),
        data: reader.strings(),
        exist: reader.strings(),
        child: reader.strings(),
      };
      if (type === OpCode.SetWatches) return { ...head, persistent: [], recursive: [] };
      return { ...head, persistent: reader.strings(), recursive: reader.strings() };
    }
    case OpCode.CheckWatches:
      return { kind: 'checkWatches', path: readPath(reader), type: reader.int() };
    case OpCode.RemoveWatches:
      return { kind: 'removeWatches', path: readPath(reader), type: reader.int() };
    case OpCode.AddWatch:
      return { kind: 'addWatch', path: readPath(reader), mode: reader.int() };
    case OpCode.WhoAmI:
      return { kind: 'whoAmI' };
    case OpCode.Sasl:
      return { kind: 'sasl', token: reader.buffer() ?? EMPTY_BYTES };
    default:
      return undefined;
  }
}

function readChange(
  type: number,
  reader: JuteReader,
  author: AclAuthor,
): ChangeRequest | { kind: 'unknown' | 'refused'; error: number } {
  const operation = readOperation(type, reader, author, false);
  if (operation === undefined || operation.kind === 'check') return { kind: 'unknown', error: 0 };
  if (operation.refusal !== ErrorCode.Ok) return { kind: 'refused', error: operation.refusal };
  return { kind: 'change', type, operation };
}

/** Undefined if `type` is not an operation on the tree. */
function readOperation(
  type: number,
  reader: JuteReader,
  author: AclAuthor,
  inMulti: boolean,
): TreeOperation | undefined {
  switch (type) {
    case OpCode.Create:
    case OpCode.Create2:
    case OpCode.CreateContainer:
    case OpCode.CreateTtl:
      return readCreate(type, reader, author, inMulti);
    case OpCode.Delete: {
      const path = readPath(reader);
      const version = reader.int();
      const bad = !path.includes('/') || path.includes('\0') || isSystemPath(path);
      return { kind: 'delete', path, version, refusal: bad ? ErrorCode.BadArguments : 0 };
    }
    case OpCode.SetData: {
      const path = readPath(reader);
      const data = reader.buffer();
      return { kind: 'setData', path, data, version: reader.int(), refusal: refusalOf(path) };
    }
    case OpCode.SetAcl: {
      const path = readPath(reader);
      const acl = resolveAcl(readAclVector(reader), author);
      const refusal = refusalOf(path) || (acl === undefined ? ErrorCode.InvalidAcl : 0);
      return { kind: 'setAcl', path, acl: acl ?? OPEN_ACL, version: reader.int(), refusal };
    }
    case OpCode.Check: {
      const path = readPath(reader);
      return { kind: 'check', path, version: reader.int(), refusal: refusalOf(path) };
    }
    default:
      return undefined;
  }
}

const refusalOf = (path: ByteString): number => (isValidPath(path) ? 0 : ErrorCode.BadArguments);

/** Create flags as clients send them. */
const FLAG_CONTAINER = 4;
const FLAG_TTL = 5;
const FLAG_SEQUENTIAL_TTL = 6;
const TTL_MS_MAX = 2 ** 40 - 1;

function readCreate(
  type: number,
  reader: JuteReader,
  author: AclAuthor,
  inMulti: boolean,
): CreateOperation {
  const path = readPath(reader);
  const data = reader.buffer();
  const entries = readAclVector(reader);
  const flags = reader.int();
  const ttlMs = type === OpCode.CreateTtl ? reader.long() : 0;
  const refusedTtl = ttlMs < 1 || ttlMs > TTL_MS_MAX;
  const known = flags >= 0 && flags <= FLAG_SEQUENTIAL_TTL;
  if (!known && inMulti) throw new JuteError(`create flags ${flags}`);
  const sequential = flags === 2 || flags === 3 || flags === FLAG_SEQUENTIAL_TTL;
  const acl = resolveAcl(entries, author);
  return {
    kind: 'create',
    path,
    data,
    mode: inMulti ? modeInMulti(type, flags) : modeOf(type, flags),
    sequential,
    nameable: isValidPath(sequential ? `${path}0` : path),
    acl: acl ?? OPEN_ACL,
    ttlMs: refusedTtl ? 0 : ttlMs,
    refusal: known ? createRefusal(type, path, flags, refusedTtl, acl) : ErrorCode.BadArguments,
  };
}

/** Outside a multi, the request type selects containers and TTL nodes, not the flags. */
function modeOf(type: number, flags: number): NodeMode {
  if (type === OpCode.CreateContainer) return NodeMode.Container;
  if (type === OpCode.CreateTtl) return NodeMode.Ttl;
  return flags === 1 || flags === 3 ? NodeMode.Ephemeral : NodeMode.Persistent;
}

/** As in ZooKeeper, the flags select a container inside a multi. */
function modeInMulti(type: number, flags: number): NodeMode {
  if (type === OpCode.CreateTtl) return NodeMode.Ttl;
  return flags === FLAG_CONTAINER ? NodeMode.Container : modeOf(OpCode.Create, flags);
}

function createRefusal(
  type: number,
  path: ByteString,
  flags: number,
  refusedTtl: boolean,
  acl: readonly AclEntry[] | undefined,
): number {
  const ttlFlag = flags === FLAG_TTL || flags === FLAG_SEQUENTIAL_TTL;
  if (ttlFlag !== (type === OpCode.CreateTtl)) return ErrorCode.BadArguments;
  if (ttlFlag && refusedTtl) return ErrorCode.BadArguments;
  if (!path.includes('/') || path.includes('\0')) return ErrorCode.BadArguments;
  return acl === undefined ? ErrorCode.InvalidAcl : ErrorCode.Ok;
}

/** How many bytes the expansion of `auth` in ACLs may add to a multi. */
const MULTI_GROWTH_BYTES_MAX = 4 * 1024 * 1024;

function readMulti(reader: JuteReader, author: AclAuthor): MultiRequest {
  const operations: TreeOperation[] = [];
  const types: number[] = [];
  let aclBytesLeft = reader.remaining + MULTI_GROWTH_BYTES_MAX;
  for (let head = readMultiHeader(reader); !head.done; head = readMultiHeader(reader)) {
    const allowed = head.type !== OpCode.SetAcl;
    const operation = allowed ? readOperation(head.type, reader, author, true) : undefined;
    if (operation === undefined) throw new JuteError(`type ${head.type} inside a multi`);
    if (operation.kind === 'create') aclBytesLeft -= identityBytes(operation.acl);
    if (aclBytesLeft < 0) throw new JuteError('the ACLs of a multi are too long');
    operations.push(operation);
    types.push(head.type);
  }
  return { kind: 'multi', operations, types };
}

function readMultiRead(reader: JuteReader): Request {
  const reads: ReadRequest[] = [];
  for (let head = readMultiHeader(reader); !head.done; head = readMultiHeader(reader)) {
    const { type } = head;
    const allowed = type === OpCode.GetData || type === OpCode.GetChildren;
    if (!allowed) throw new JuteError(`type ${type} inside a multiRead`);
    const path = readPath(reader);
    reader.bool();
    // No watch is set from inside a multiRead, whatever the flag says.
    reads.push({ kind: 'read', type, path, watch: false });
  }
  return { kind: 'multiRead', reads };
}
