import type { ByteString, LeaseHandle } from '@lockstep/model';
import type { StateView } from '@lockstep/state-machine';
import type { WatchKind } from '../local/watches.ts';
import { type Identity, maskDigests, permits } from '../state/acl.ts';
import { CONFIG_PATH, configText, type Ensemble } from '../state/cluster-config.ts';
import { withFields } from '../state/node-changes.ts';
import {
  childrenIndex,
  findNode,
  type NodeValue,
  pathOfNodeKey,
  readData,
  statOf,
} from '../state/tree.ts';
import { ErrorCode } from '../wire/errors.ts';
import type { FrameWriter } from '../wire/jute.ts';
import { OpCode, Permission } from '../wire/opcodes.ts';
import type { ReadRequest } from './codec.ts';
import { writeAclVector, writeStat } from './records.ts';

export interface Reader {
  readonly identities: readonly Identity[];
  readonly lease: LeaseHandle;
  readonly ensemble?: Ensemble | undefined;
}

/** A list of strings: each key from the offset `nameAt` on. */
export interface Names {
  readonly keys: readonly ByteString[];
  readonly nameAt: number;
}

/**
 * The body of the reply is `names`, then what `writeBody` appends. Neither is set after an error.
 * A result does not change with the state, so it can be encoded later.
 */
export interface ReadResult {
  readonly error: number;
  /** The watch to register if the client asked for one. */
  readonly watch?: WatchKind;
  readonly names?: Names | undefined;
  readonly writeBody?: ((frames: FrameWriter) => void) | undefined;
}

const STAT_BYTES = 68;
/** A stat of zeros: the real one counts the nodes and changes of other tenants. */
const EXISTS: ReadResult = {
  error: ErrorCode.Ok,
  writeBody(frames) {
    for (let at = 0; at < STAT_BYTES; at += 4) frames.int(0);
  },
};

export function evaluateRead(state: StateView, request: ReadRequest, reader: Reader): ReadResult {
  const path = request.path === '' ? '/' : request.path;
  if (request.shows === 'nothing') return { error: ErrorCode.NoAuth };
  if (request.type === OpCode.GetEphemerals) return readEphemerals(state, request.path, reader);
  const node = path === CONFIG_PATH ? configNode(state, reader) : findNode(state, path);
  if (request.type === OpCode.Exists && path.includes('\0')) {
    return { error: ErrorCode.BadArguments };
  }
  if (node === undefined) {
    const error = ErrorCode.NoNode;
    return request.type === OpCode.Exists ? { error, watch: 'data' } : { error };
  }
  if (request.shows === 'existence') return EXISTS;
  if (request.type === OpCode.GetAcl) return readAcl(node, reader);
  if (!permits(node.acl, Permission.Read, reader)) return { error: ErrorCode.NoAuth };
  return readNode(state, request.type, path, node);
}

/** The config node's data is derived from the member records. Its stored data is ignored. */
function configNode(state: StateView, { ensemble }: Reader): NodeValue | undefined {
  const node = findNode(state, CONFIG_PATH);
  const data = Buffer.from(configText(state, ensemble)).toString('latin1');
  return node && withFields(node, { data, dataBytes: data.length });
}

function readNode(state: StateView, type: number, path: ByteString, node: NodeValue): ReadResult {
  const error = ErrorCode.Ok;
  switch (type) {
    case OpCode.Exists:
      return { error, watch: 'data', writeBody: (frames) => writeStat(frames, statOf(node)) };
    case OpCode.GetData: {
      const data = node.data ?? readData(state, path, node);
      const writeBody = (frames: FrameWriter) => {
        // `string` and `buffer` have the same wire encoding.
        if (typeof data === 'string') frames.string(data);
        else frames.buffer(data);
        writeStat(frames, statOf(node));
      };
      return { error, watch: 'data', writeBody };
    }
    case OpCode.GetChildren:
      return { error, watch: 'child', names: childrenIndex(state).family(path) };
    case OpCode.GetChildren2: {
      const writeBody = (frames: FrameWriter) => writeStat(frames, statOf(node));
      return { error, watch: 'child', names: childrenIndex(state).family(path), writeBody };
    }
    default: {
      const count = childrenIndex(state).descendants(path);
      return { error, writeBody: (frames) => frames.int(count) };
    }
  }
}

function readAcl(node: NodeValue, reader: Reader): ReadResult {
  if (!permits(node.acl, Permission.Read | Permission.Admin, reader))
    return { error: ErrorCode.NoAuth };
  const acl = permits(node.acl, Permission.Admin, reader) ? node.acl : maskDigests(node.acl);
  const writeBody = (frames: FrameWriter) => {
    writeAclVector(frames, acl);
    writeStat(frames, statOf(node));
  };
  return { error: ErrorCode.Ok, writeBody };
}

/** Ephemeral nodes of the caller's session, by plain prefix of their path. */
function readEphemerals(state: StateView, prefix: ByteString, { lease }: Reader): ReadResult {
  const paths: ByteString[] = [];
  for (const { key } of state.leaseKeys(lease)) {
    const path = pathOfNodeKey(key);
    if (path?.startsWith(prefix.trim()) === true) paths.push(path);
  }
  return { error: ErrorCode.Ok, names: { keys: paths, nameAt: 0 } };
}

/** Evaluates all reads against one state. A parent that is named twice is listed once. */
export function evaluateReads(
  state: StateView,
  reads: readonly ReadRequest[],
  reader: Reader,
): ReadResult[] {
  const listings = new Map<ByteString, ReadResult>();
  return reads.map((read) => {
    if (read.type !== OpCode.GetChildren) return evaluateRead(state, read, reader);
    if (!listings.has(read.path)) listings.set(read.path, evaluateRead(state, read, reader));
    return listings.get(read.path)!;
  });
}
