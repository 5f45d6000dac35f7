// The form of Redis commands in the log.

import {
  BinaryReader,
  BinaryWriter,
  type ByteString,
  decodeCommand,
  noteProgress,
  type Principal,
  ProcedureFamily,
  type Token,
  writeCommandHead,
} from '@lockstep/model';
import type { ClientIdentity } from '../state/command.ts';
import type { WatchedKey } from '../state/watched-key.ts';
import type { Request } from '../wire/codec.ts';
import {
  type LocalStep,
  type QueuedCommand,
  readLocalSteps,
  writeLocalSteps,
} from './queued-commands.ts';

/** A command in the log: a short header, then the client's arguments. */
export interface CommandArguments {
  readonly db: number;
  readonly client: ClientIdentity | undefined;
  readonly argv: readonly ByteString[];
}

export interface TransactionArguments {
  readonly client: ClientIdentity | undefined;
  readonly watched: readonly WatchedKey[];
  /** Ids of the waiters on absent watched keys. Each stays queued until one of its keys changes. */
  readonly posted?: readonly number[] | undefined;
  readonly commands: readonly QueuedCommand[];
  readonly turns?: readonly LocalStep[];
}

export interface HeldLock {
  readonly db: number;
  readonly key: ByteString;
  readonly token: Token;
}

export interface CommandOrigin {
  readonly principal: Principal;
  readonly db: number;
  readonly client: ClientIdentity | undefined;
}

export const ProcedureNumber = {
  command: ProcedureFamily.Redis,
  read: ProcedureFamily.Redis + 1,
  transaction: ProcedureFamily.Redis + 2,
  endConnection: ProcedureFamily.Redis + 3,
  // Then come `watchAbsent`, `announceSubscriptions`, `forcedRelease` and two of forwarding.
} as const;
export const VERSION = 1;
/** The transaction version that also carries `locks`, `posted` and `turns`. */
export const UNDER_LOCKS = 2;
const NO_CLIENT = 0;
const HAS_CLIENT = 1;
const HAS_LIBRARY = 2;
/** Precedes HAS_CLIENT or HAS_LIBRARY. */
const IS_TRACKED = 3;
/** Precedes all other tags. */
const MAY_NOT_ADMINISTER = 4;

function writeClient(writer: BinaryWriter, client: ClientIdentity | undefined): void {
  if (client === undefined) {
    writer.u8(NO_CLIENT);
    return;
  }
  const { id, address, library } = client;
  if (client.mayAdminister === false) writer.u8(MAY_NOT_ADMINISTER);
  if (client.tracked === true) writer.u8(IS_TRACKED);
  writer
    .u8(library === undefined ? HAS_CLIENT : HAS_LIBRARY)
    .f64(id)
    .byteString(address);
  if (library !== undefined) writer.byteString(library);
}

function readClient(reader: BinaryReader): ClientIdentity | undefined {
  const kind = reader.u8();
  if (kind === NO_CLIENT) return undefined;
  if (kind !== MAY_NOT_ADMINISTER) return readTracked(reader, kind);
  return { ...readTracked(reader, reader.u8()), mayAdminister: false };
}

function readTracked(reader: BinaryReader, kind: number): ClientIdentity {
  if (kind === IS_TRACKED) return { ...readIdentity(reader, reader.u8()), tracked: true };
  return readIdentity(reader, kind);
}

function readIdentity(reader: BinaryReader, kind: number): ClientIdentity {
  const id = reader.f64();
  const address = reader.byteString();
  return kind === HAS_LIBRARY ? { id, address, library: reader.byteString() } : { id, address };
}

function readArgv(reader: BinaryReader): ByteString[] {
  const count = reader.varint();
  // Each argument takes a byte or more, so a damaged count allocates little before it fails.
  const argv = new Array<ByteString>(Math.min(count, reader.remaining));
  for (let i = 0; i < count; i++) argv[i] = reader.byteString();
  noteProgress();
  return argv;
}

function writeArgv(writer: BinaryWriter, argv: readonly ByteString[]): void {
  noteProgress();
  writer.varint(argv.length);
  for (const argument of argv) writer.byteString(argument);
}

/** One command, straight from the request's bytes. The caller owns the result. */
export function encodeRequest(
  writer: BinaryWriter,
  readOnly: boolean,
  { principal, db, client }: CommandOrigin,
  request: Request,
): Uint8Array {
  const procedure = readOnly ? ProcedureNumber.read : ProcedureNumber.command;
  writeCommandHead(writer, procedure, VERSION, principal);
  writeClient(writer.u8(db), client);
  request.writeTo(writer);
  return writer.cut();
}

/** Encodes a command that the server builds or rewrites itself. */
export function encodeWords(
  writer: BinaryWriter,
  { principal, db, client }: CommandOrigin,
  argv: readonly ByteString[],
): Uint8Array {
  writeCommandHead(writer, ProcedureNumber.command, VERSION, principal);
  writeClient(writer.u8(db), client);
  writeArgv(writer, argv);
  return writer.cut();
}

export function encodeTransaction(
  writer: BinaryWriter,
  principal: Principal,
  args: TransactionArguments,
): Uint8Array {
  const locks = args.watched.filter(({ token }) => token !== undefined);
  const keys = args.watched.filter(({ token }) => token === undefined);
  const { posted = [], turns = [] } = args;
  const version = locks.length + posted.length + turns.length === 0 ? VERSION : UNDER_LOCKS;
  writeCommandHead(writer, ProcedureNumber.transaction, version, principal);
  if (version === UNDER_LOCKS) writer.varint(locks.length);
  for (const { db, key, token } of locks) writer.u8(db).byteString(key).varint(token!);
  if (version === UNDER_LOCKS) writer.varint(posted.length);
  for (const waiter of posted) writer.varint(waiter);
  if (version === UNDER_LOCKS) writeLocalSteps(writer, turns);
  writeClient(writer, args.client);
  writer.varint(keys.length);
  for (const { db, key, revision } of keys) writer.u8(db).byteString(key).varint(revision);
  writer.varint(args.commands.length);
  for (const { db, argv } of args.commands) writeArgv(writer.u8(db), argv);
  return writer.cut();
}

/** Ends the lease of a connection with its SESSION locks. */
export function encodeEndConnection(connection: number): Uint8Array {
  return writeCommandHead(new BinaryWriter(24), ProcedureNumber.endConnection, VERSION)
    .f64(connection)
    .copy();
}

export function decodeArguments(reader: BinaryReader): CommandArguments {
  return { db: reader.u8(), client: readClient(reader), argv: readArgv(reader) };
}

/** The client's arguments in an encoded `redis.command` or `redis.read`. */
export function commandWords(command: Uint8Array): readonly ByteString[] {
  return decodeArguments(new BinaryReader(decodeCommand(command).args)).argv;
}

export function decodeTransaction(reader: BinaryReader): TransactionArguments {
  const client = readClient(reader);
  const watched: WatchedKey[] = [];
  for (let left = reader.varint(); left > 0; left--) {
    watched.push({ db: reader.u8(), key: reader.byteString(), revision: reader.varint() });
  }
  const commands: QueuedCommand[] = [];
  for (let left = reader.varint(); left > 0; left--) {
    commands.push({ db: reader.u8(), argv: readArgv(reader) });
  }
  return { client, watched, commands };
}

export type UnderLocks = readonly [HeldLock[], posted: number[], TransactionArguments];

export function decodeUnderLocks(reader: BinaryReader): UnderLocks {
  const locks: HeldLock[] = [];
  for (let left = reader.varint(); left > 0; left--) {
    locks.push({ db: reader.u8(), key: reader.byteString(), token: reader.varint() });
  }
  const posted: number[] = [];
  for (let left = reader.varint(); left > 0; left--) posted.push(reader.varint());
  const turns = readLocalSteps(reader);
  return [locks, posted, { ...decodeTransaction(reader), turns }];
}
