import { type BinaryWriter, type ByteString, LIMITS } from '@lockstep/model';
import type {
  LocalCommand,
  ClientSession,
  OpenTransaction,
  SessionCommand,
} from '../local/client-session.ts';
import { guardedWords } from '../local/locks/news.ts';
import { encodeRequest, encodeWords } from '../procedures/procedures.ts';
import { type ClientIdentity, hasFlag } from '../state/command.ts';
import type { Request } from '../wire/codec.ts';
import { CommandError, NAMES_MAX, tooLarge, tooMany } from '../wire/errors.ts';
import { isError, QUEUED, type Reply } from '../wire/reply.ts';
import { refuse } from './admission.ts';
import { countLookups } from './lookups.ts';
import { LoggedSlot, type ReadSlot } from './slot.ts';

/** Runs a connection command, and turns a CommandError into its reply. */
export function runLocal<S>(
  session: S,
  spec: { readonly local?: LocalCommand<S> },
  argv: readonly ByteString[],
): Reply {
  try {
    return spec.local!(session, argv);
  } catch (failure) {
    if (failure instanceof CommandError) return failure.reply;
    throw failure;
  }
}

/** Added to the size of each queued command. */
const HELD_OVERHEAD_BYTES = 16;

/** EXEC runs all commands without yielding. */
const COMMANDS_MAX = 10_000;
const WORDS_MAX = 2 * NAMES_MAX;
/** No step budget covers connection commands, and some list all commands or connections. */
const SLOW_LOCAL_MAX = 16;

function excessOf({ sizeBytes, commands, words, slowLocal }: OpenTransaction) {
  if (sizeBytes > LIMITS.commandBytesMaxRedis) return tooLarge(sizeBytes);
  if (commands > COMMANDS_MAX) return tooMany('commands in MULTI', COMMANDS_MAX);
  if (words > WORDS_MAX) return tooMany('arguments in MULTI', WORDS_MAX);
  if (slowLocal <= SLOW_LOCAL_MAX) return undefined;
  return tooMany('commands like INFO, CLIENT or SUBSCRIBE in MULTI', SLOW_LOCAL_MAX);
}

/** Queues a command in MULTI. EXEC sends them as one, so they share one command's size limit. */
export function holdCommand(
  session: ClientSession,
  open: OpenTransaction,
  spec: SessionCommand,
  request: Request,
): Reply {
  open.sizeBytes += request.sizeBytes + HELD_OVERHEAD_BYTES;
  open.commands++;
  open.words += request.count;
  if (spec.local !== undefined && !hasFlag(spec, 'fast')) open.slowLocal++;
  const excess = excessOf(open);
  if (excess !== undefined) {
    open.held.length = 0;
    return refuse(session, excess);
  }
  const argv = request.argv();
  open.held.push({ spec, argv: spec.sealed?.(argv) ?? argv });
  return QUEUED;
}

/** Turns the result of a data command into the client's reply. */
export function completedReply(
  session: ClientSession,
  slot: LoggedSlot | ReadSlot,
  reply: Reply,
): Reply {
  countLookups(session.server, slot, reply);
  if (isError(reply)) return reply;
  if (slot instanceof LoggedSlot && slot.held !== undefined && Array.isArray(reply)) {
    return slot.held.finish(reply);
  }
  if (slot.spec.completed === undefined) return reply;
  return slot.spec.completed(session, slot.argv ?? [], reply, slot.db);
}

/** Encodes a command for the log. Copies the request's bytes, unless arguments must change. */
export function encodeCommand(
  { principal, db, lockInterest }: ClientSession,
  identity: ClientIdentity,
  encoder: BinaryWriter,
  readOnly: boolean,
  spec: SessionCommand,
  request: Request,
): Uint8Array {
  const origin = { principal, db, client: spec.identified === true ? identity : undefined };
  if (spec.sealed !== undefined) {
    const words = spec.sealed(request.argv());
    return encodeWords(encoder, origin, guardedWords(lockInterest, spec, words));
  }
  if (lockInterest.guard === undefined || readOnly) {
    return encodeRequest(encoder, readOnly, origin, request);
  }
  return encodeWords(encoder, origin, guardedWords(lockInterest, spec, request.argv()));
}
