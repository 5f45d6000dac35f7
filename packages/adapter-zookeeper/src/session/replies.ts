import type { Revision, Sliced } from '@lockstep/model';
import { visibleIdentities } from '../local/authentication.ts';
import {
  type ChangeRequest,
  type MultiRequest,
  needsOf,
  type ReadRequest,
  type Request,
  type SetWatchesRequest,
} from '../requests/codec.ts';
import { NAMES_PER_STEP, type ReplyPart, writeLongReply } from '../requests/long-reply.ts';
import { evaluateRead, evaluateReads } from '../requests/reads.ts';
import { writeClientInfo, writeMultiHeader, writeStat } from '../requests/records.ts';
import { CONFIG_PATH } from '../state/cluster-config.ts';
import type { OperationResult } from '../state/operations.ts';
import { ErrorCode } from '../wire/errors.ts';
import type { FrameWriter } from '../wire/jute.ts';
import { AddWatchMode, OpCode } from '../wire/opcodes.ts';
import type { SessionContext } from './context.ts';
import type { Pending } from './request-queue.ts';
import { catchUp } from './watch-restoration.ts';

/** What happens to the connection after the reply. */
export type Then = 'go-on' | 'finish' | 'close';

/**
 * Writes a request's reply, or returns the work that writes a long one. Reads are evaluated before
 * this returns.
 */
export function writeReply(session: SessionContext, pending: Pending): Then | Sliced<Then> {
  const { request } = pending;
  const { xid } = pending.head;
  const { frames, server } = session;
  if (session.readOnly && needsOf(request, false) !== undefined && !isClose(request)) {
    head(frames, xid, server.zxid, ErrorCode.NotReadOnly).end();
    return 'go-on';
  }
  if (isThrottled(session, pending)) {
    server.statistics.requestsThrottled++;
    head(frames, xid, server.zxid, ErrorCode.Throttled).end();
    return 'go-on';
  }
  switch (request.kind) {
    case 'change':
      writeChange(frames, xid, pending.zxid, request, pending.result as OperationResult);
      return 'go-on';
    case 'multi':
      writeMulti(frames, xid, pending.zxid, request, pending.result as MultiResult);
      return 'go-on';
    case 'sync':
      head(frames, xid, server.zxid, ErrorCode.Ok).string(request.path).end();
      return 'go-on';
    case 'closeSession':
      head(frames, xid, session.readOnly ? server.zxid : pending.zxid, ErrorCode.Ok).end();
      return 'finish';
    case 'refused':
      head(frames, xid, server.zxid, request.error).end();
      return request.closes === true ? 'finish' : 'go-on';
    case 'unknown':
      head(frames, xid, -1, ErrorCode.Unimplemented).end();
      return 'finish';
    case 'ping':
      head(frames, xid, server.zxid, ErrorCode.Ok).end();
      return 'go-on';
    case 'read':
      return writeRead(session, xid, request);
    case 'multiRead':
      return writeMultiRead(session, xid, request.reads);
    case 'setWatches':
      return restoreWatches(session, xid, request);
    default:
      writeConnectionReply(session, pending);
      return 'go-on';
  }
}

/**
 * Whether a read waited too long for earlier requests. Writes are never throttled: they are already
 * in the log, so their outcome must be reported.
 */
function isThrottled(
  { server, client }: SessionContext,
  { head: asked, request }: Pending,
): boolean {
  const { throttledWaitMs, clock } = server.settings;
  if (throttledWaitMs === 0 || (request.kind !== 'read' && request.kind !== 'multiRead')) {
    return false;
  }
  return clock.monotonicMs() - asked.arrivedMs - (client.heldMs - asked.heldMs) > throttledWaitMs;
}

const isClose = ({ kind }: Request): boolean => kind === 'closeSession';

const head = (frames: FrameWriter, xid: number, zxid: Revision, error: number): FrameWriter =>
  frames.begin().int(xid).long(zxid).int(error);

function writeChange(
  frames: FrameWriter,
  xid: number,
  zxid: Revision,
  { type, operation }: ChangeRequest,
  { error, path, stat }: OperationResult,
): void {
  head(frames, xid, zxid, error);
  if (error === ErrorCode.Ok) {
    if (operation.kind === 'create') frames.string(path ?? '');
    if (stat !== undefined && type !== OpCode.Create) writeStat(frames, stat);
  }
  frames.end();
}

/** One result for each operation, or one error for the whole. */
type MultiResult = readonly OperationResult[] | OperationResult;

/** The header's error is 0 even if the multi failed. Each entry has its own error. */
function writeMulti(
  frames: FrameWriter,
  xid: number,
  zxid: Revision,
  { types }: MultiRequest,
  result: MultiResult,
): void {
  if (!isList(result)) {
    head(frames, xid, zxid, result.error).end();
    return;
  }
  head(frames, xid, zxid, ErrorCode.Ok);
  const failed = result.some((entry) => entry.error !== ErrorCode.Ok);
  for (const [at, entry] of result.entries()) {
    if (failed) {
      writeMultiHeader(frames, OpCode.Error, false, entry.error);
      frames.int(entry.error);
    } else writeMultiEntry(frames, types[at]!, entry);
  }
  writeMultiHeader(frames, OpCode.Error, true, -1);
  frames.end();
}

const isList = (result: MultiResult): result is readonly OperationResult[] => Array.isArray(result);

/** Every kind of create except the original one is answered as create2, with the node's stat. */
function writeMultiEntry(frames: FrameWriter, type: number, { path, stat }: OperationResult): void {
  const isCreation = path !== undefined;
  const shown = isCreation && type !== OpCode.Create ? OpCode.Create2 : type;
  writeMultiHeader(frames, shown, false, ErrorCode.Ok);
  if (isCreation) frames.string(path);
  if (stat !== undefined && shown !== OpCode.Create) writeStat(frames, stat);
}

function writeRead(
  session: SessionContext,
  xid: number,
  request: ReadRequest,
): Then | Sliced<Then> {
  const { frames, server } = session;
  const { error, watch, names, writeBody } = evaluateRead(server.state, request, session);
  const { zxid } = server;
  if (request.watch && watch !== undefined) server.watches.add(watch, request.path, session);
  if (names !== undefined && names.keys.length > NAMES_PER_STEP) {
    const writeHead = (to: FrameWriter) => to.int(xid).long(zxid).int(error);
    return inSlices(frames, [{ writeHead, names, writeBody }], FRAME_MAX);
  }
  head(frames, xid, zxid, error);
  if (names !== undefined) frames.strings(names.keys, names.nameAt);
  writeBody?.(frames);
  frames.end();
  return 'go-on';
}

const FRAME_MAX = 2 ** 31 - 1;
/** A small request can name one large node many times. Clients accept 1 MiB by default. */
const MULTI_READ_BYTES_MAX = 64 * 1024 * 1024;

/** Each entry of a multiRead succeeds or fails independently. */
function writeMultiRead(
  session: SessionContext,
  xid: number,
  reads: readonly ReadRequest[],
): Sliced<Then> {
  const { state, zxid } = session.server;
  const entries = evaluateReads(state, reads, session).map((result, at): ReplyPart => {
    const { error } = result;
    const writeHead = (to: FrameWriter): void => {
      writeMultiHeader(to, error === ErrorCode.Ok ? reads[at]!.type : OpCode.Error, false, error);
      if (error !== ErrorCode.Ok) to.int(error);
    };
    return { writeHead, names: result.names, writeBody: result.writeBody };
  });
  const first: ReplyPart = { writeHead: (to) => to.int(xid).long(zxid).int(ErrorCode.Ok) };
  const last: ReplyPart = { writeHead: (to) => writeMultiHeader(to, OpCode.Error, true, -1) };
  return inSlices(session.frames, [first, ...entries, last], MULTI_READ_BYTES_MAX);
}

function* inSlices(
  frames: FrameWriter,
  parts: readonly ReplyPart[],
  bytesMax: number,
): Sliced<Then> {
  return (yield* writeLongReply(frames, parts, bytesMax)) ? 'go-on' : 'close';
}

function* restoreWatches(
  session: SessionContext,
  xid: number,
  request: SetWatchesRequest,
): Sliced<Then> {
  yield* catchUp(session, request);
  while (session.output.events.writeSome()) yield;
  head(session.frames, xid, session.server.zxid, request.error ?? ErrorCode.Ok).end();
  return 'go-on';
}

/** A reconfig's reply has the same body as a getData of the config node. */
const CONFIG_READ = {
  kind: 'read',
  type: OpCode.GetData,
  path: CONFIG_PATH,
  watch: false,
} as const;

/** Replies about the connection and its watches. */
function writeConnectionReply(
  session: SessionContext,
  { head: asked, request, result }: Pending,
): void {
  const { frames, server } = session;
  const { watches } = server;
  const reply = (error: number) => head(frames, asked.xid, server.zxid, error);
  switch (request.kind) {
    case 'reconfig': {
      const { error } = result as OperationResult;
      const config = evaluateRead(server.state, CONFIG_READ, session);
      reply(error);
      if (error === ErrorCode.Ok) config.writeBody?.(frames);
      frames.end();
      return;
    }
    case 'whoAmI':
      writeClientInfo(reply(ErrorCode.Ok), visibleIdentities(session.identities));
      frames.end();
      return;
    case 'addWatch': {
      const persistent = request.mode === AddWatchMode.Persistent;
      if (!persistent && request.mode !== AddWatchMode.PersistentRecursive) {
        reply(ErrorCode.Marshalling).end();
        return;
      }
      watches.add(persistent ? 'persistent' : 'recursive', request.path, session);
      reply(ErrorCode.Ok).int(0).end();
      return;
    }
    case 'checkWatches':
    case 'removeWatches': {
      const found = watches.has(request.type, request.path, session);
      if (request.kind === 'removeWatches') watches.remove(request.type, request.path, session);
      const missing = found === undefined ? ErrorCode.Marshalling : ErrorCode.NoWatcher;
      reply(found === true ? ErrorCode.Ok : missing).end();
      return;
    }
    default:
      return;
  }
}
