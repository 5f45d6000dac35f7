import { HAS_ANNOTATION, readAnnotation } from './annotation.ts';
import { BinaryReader, BinaryWriter, UnknownFormatError } from './binary.ts';
import type { LeaseHandle } from './lease.ts';

/** The first procedure number of each family. A number is never reused. */
export const ProcedureFamily = {
  System: 0x0000,
  Lock: 0x0100,
  Etcd: 0x0200,
  ZooKeeper: 0x0300,
  Redis: 0x0400,
} as const;

/** A small integer that the state machine maps to a user. 0 is anonymous. */
export type Principal = number;
export const ANONYMOUS: Principal = 0;

/** A command's session. The command is void unless the session is alive at this epoch at apply. */
export interface CommandSession {
  readonly lease: LeaseHandle;
  /** Counts attachments of the session to connections; only the newest may write. */
  readonly epoch: number;
}

export interface Command {
  readonly procedure: number;
  readonly version: number;
  readonly principal: Principal;
  readonly session?: CommandSession;
  readonly args: Uint8Array;
}

const HAS_SESSION = 1;

/** Reads a command's flags. Throws UnknownFormatError for a flag of a newer release. */
export function hasSession(flags: number): boolean {
  if (flags > HAS_SESSION) throw new UnknownFormatError(`command flags ${flags} are unknown`);
  return flags === HAS_SESSION;
}

/**
 * Writes a command's head. The procedure's encoder then appends the arguments to the same writer.
 * The resulting bytes go into the log and onto the wire unchanged.
 */
export function writeCommandHead(
  writer: BinaryWriter,
  procedure: number,
  version: number,
  principal: Principal = ANONYMOUS,
  session?: CommandSession,
): BinaryWriter {
  writer
    .u16(procedure)
    .u8(version)
    .u8(session === undefined ? 0 : HAS_SESSION)
    .varint(principal);
  if (session !== undefined) writer.varint(session.lease).varint(session.epoch);
  return writer;
}

/** A complete command from its parts; for tests and rare commands. The caller owns the result. */
export function encodeCommand(command: Command): Uint8Array {
  const writer = new BinaryWriter(32 + command.args.length);
  const { procedure, version, principal, session, args } = command;
  return writeCommandHead(writer, procedure, version, principal, session).raw(args).take();
}

/** `args` is a view of `bytes`. It skips an annotation. Throws BinaryFormatError if malformed. */
export function decodeCommand(bytes: Uint8Array): Command {
  const reader = new BinaryReader(bytes);
  const procedure = reader.u16();
  const version = reader.u8();
  const flags = reader.u8();
  const sessioned = hasSession(flags & ~HAS_ANNOTATION);
  readAnnotation(reader, flags);
  const principal = reader.varint();
  if (!sessioned) return { procedure, version, principal, args: reader.rest() };
  const session = { lease: reader.varint(), epoch: reader.varint() };
  return { procedure, version, principal, session, args: reader.rest() };
}
