import type { BinaryWriter, ByteString } from '@lockstep/model';
import type { ClientSession, LocalCommand, SessionCommand } from '../local/client-session.ts';
import { guardedWords } from '../local/locks/news.ts';
import { encodeRequest, encodeWords } from '../procedures/encoding.ts';
import { type ClientIdentity, readsItsKeys } from '../state/command.ts';
import type { Request } from '../wire/codec.ts';
import { CommandError } from '../wire/errors.ts';
import { isError, type Reply } from '../wire/reply.ts';
import { LoggedCall, type ReadCall } from './call.ts';
import { countLookups } from './lookups.ts';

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

/** Turns the result of a data command into the client's reply. */
export function completedReply(
  session: ClientSession,
  call: LoggedCall | ReadCall,
  reply: Reply,
): Reply {
  if (readsItsKeys(call.spec)) countLookups(session, call, reply);
  if (isError(reply)) return reply;
  if (call instanceof LoggedCall && call.held !== undefined && Array.isArray(reply)) {
    return call.held.finish(reply);
  }
  if (call.spec.completed === undefined) return reply;
  return call.spec.completed(session, call.argv ?? [], reply, call.db);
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
