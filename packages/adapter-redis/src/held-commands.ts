import { type BinaryWriter, type ByteString, LIMITS } from '@lockstep/model';
import { permissionLost } from './acl/access.ts';
import { forbids, refuse } from './admission.ts';
import type { Request } from './codec.ts';
import type { ClientIdentity, CommandSpec } from './command.ts';
import type { DoorSession, HeldCommand, OpenTransaction } from './door-session.ts';
import { CommandError, tooLarge } from './errors.ts';
import { DATABASES } from './keyspace-numbers.ts';
import { guardedWords } from './lock-news.ts';
import { countLookups } from './lookups.ts';
import { encodeRequest, encodeWords, type QueuedCommand } from './procedures.ts';
import { error, isError, QUEUED, type Reply } from './reply.ts';
import { LoggedSlot, type ReadSlot } from './slot.ts';

/** Redis lets a transaction subscribe to channels and patterns only. */
const SHARD_IN_MULTI = error("ERR SSUBSCRIBE isn't allowed for a DENY BLOCKING client");

/** Runs a command of the connection itself; its refusals are replies. */
export function runAtDoor(
  session: DoorSession,
  spec: CommandSpec,
  argv: readonly ByteString[],
): Reply {
  try {
    return spec.door!(session, argv);
  } catch (failure) {
    if (failure instanceof CommandError) return failure.reply;
    throw failure;
  }
}

/** The same for one that MULTI held: its user may have lost the right to it meanwhile. */
function runHeld(session: DoorSession, spec: CommandSpec, argv: readonly ByteString[]): Reply {
  const refusal = forbids(session, spec, { argv: () => [...argv] });
  if (refusal === undefined) {
    return spec.name === 'ssubscribe' ? SHARD_IN_MULTI : runAtDoor(session, spec, argv);
  }
  session.denied(refusal, 'multi');
  return error(permissionLost(refusal));
}

/** Counts against the limit beside the words of a held command. */
const HELD_OVERHEAD_BYTES = 16;

/** What MULTI holds becomes one entry, so that the limit of one command is that of all. */
export function holdCommand(
  session: DoorSession,
  open: OpenTransaction,
  spec: CommandSpec,
  request: Request,
): Reply {
  open.sizeBytes += request.sizeBytes + HELD_OVERHEAD_BYTES;
  if (open.sizeBytes > LIMITS.commandBytesMaxRedis) {
    open.held.length = 0;
    return refuse(session, tooLarge(open.sizeBytes));
  }
  const argv = request.argv();
  open.held.push({ spec, argv: spec.sealed?.(argv) ?? argv });
  return QUEUED;
}

/** What the client gets for the reply of a command that has just run on the state. */
export function completedReply(
  session: DoorSession,
  slot: LoggedSlot | ReadSlot,
  reply: Reply,
): Reply {
  countLookups(session.door, slot, reply);
  if (isError(reply)) return reply;
  if (slot instanceof LoggedSlot && slot.held !== undefined && Array.isArray(reply)) {
    return mergeReplies(session, slot.held, reply, slot.db);
  }
  if (slot.spec.completed === undefined) return reply;
  return slot.spec.completed(session, slot.argv ?? [], reply, slot.db);
}

/** Commands that MULTI held and the log runs, each with its database: a SELECT among them counts
 * for those behind it. */
export function loggedCommands(
  { db: first, lockInterest }: DoorSession,
  held: readonly HeldCommand[],
): QueuedCommand[] {
  const databases = databasesOf(held, first);
  return held.flatMap(({ spec, argv }, i) =>
    spec.door === undefined
      ? [{ db: databases[i]!, argv: guardedWords(lockInterest, spec, argv) }]
      : [],
  );
}

/** A command as the log gets it: the request's own bytes, unless the door has to change words. */
export function encodeCommand(
  { principal, db, lockInterest }: DoorSession,
  identity: ClientIdentity,
  encoder: BinaryWriter,
  readOnly: boolean,
  spec: CommandSpec,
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

/** Replies of the log's commands and of the door's own, in the order of MULTI. */
export function mergeReplies(
  session: DoorSession,
  held: readonly HeldCommand[],
  results: readonly Reply[],
  first: number,
): Reply {
  const databases = databasesOf(held, first);
  let at = 0;
  const replyTo = ({ spec, argv }: HeldCommand, i: number): Reply => {
    if (spec.door !== undefined) return runHeld(session, spec, argv);
    const reply = results[at++]!;
    if (spec.completed === undefined || isError(reply)) return reply;
    return spec.completed(session, argv, reply, databases[i]!);
  };
  if (!held.some(({ spec }) => spec.name === 'hello')) return held.map(replyTo);
  return held.map((one, i): Reply => {
    const items = [replyTo(one, i)];
    return { kind: 'many', items, protocol: session.protocol };
  });
}

function databasesOf(held: readonly HeldCommand[], first: number): number[] {
  let db = first;
  return held.map(({ spec, argv }) => {
    const chosen = spec.name === 'select' && /^\d{1,2}$/.test(argv[1]!) ? Number(argv[1]) : db;
    if (first < DATABASES && chosen < DATABASES) db = chosen;
    return db;
  });
}
