// A large command can enter the log in parts. Nothing overtakes an entry on a peer connection, so
// 16 MiB in one entry would hold up every renewal for as long as the link needs to carry them.
//
// A member sends the parts of one command at a time, and the state keeps them. The last part takes
// the command's place in the log: apply joins the parts, drops them, and runs the result like any
// other command. So the command is still one transaction, and has no effect before its last part.
// That part has the whole command's checksum, so parts of two commands are never joined.
import {
  annotated,
  annotationOf,
  BinaryFormatError,
  BinaryReader,
  BinaryWriter,
  type ByteString,
  copyBytes,
  crc32c,
  decodeCommand,
  EMPTY_BYTES,
  type MemberId,
  ProcedureFamily,
  SINCE,
  writeCommandHead,
} from '@lockstep/model';
import type {
  Extension,
  KeyspaceDefinition,
  Procedure,
  StateMachine,
  Transaction,
} from '../contract.ts';
import type { MachineTransaction } from '../transaction/transaction.ts';

const PART = ProcedureFamily.System + 40;
const LAST_PART = ProcedureFamily.System + 41;
/** The parts of an abandoned command are dropped this long after the newest one. */
const KEPT_MS = 10 * 60_000;

interface Part {
  /** Its position in the command. */
  readonly offset: number;
  readonly bytes: Uint8Array;
}

/** `MEMBER/OFFSET` is a part. `MEMBER/` is empty, and has the deadline of that member's parts. */
export const COMMAND_PARTS: KeyspaceDefinition<Uint8Array> = {
  id: 0x0800,
  name: 'system/command-parts',
  since: SINCE.commandParts,
  unnumbered: true,
  // A full store must still take a large deletion.
  isUncounted: true,
  leftByRestore: true,
  history: false,
  ordered: true,
  codec: {
    encode: (writer, bytes) => void writer.bytes(bytes),
    decode: (reader) => copyBytes(reader.bytes()),
    sizeBytes: (bytes) => bytes.length,
  },
  expired: dropParts,
};

const prefixOf = (origin: MemberId): ByteString => `${origin}/`;

function dropParts(tx: Transaction, prefix: ByteString): void {
  tx.deleteRange(COMMAND_PARTS, prefix, `${prefix}\xff`);
}

/** The command that carries up to `length` bytes of `command`, from `offset` on. */
export function encodePart(command: Uint8Array, offset: number, length: number): Uint8Array {
  const bytes = command.subarray(offset, offset + length);
  const procedure = offset + length < command.length ? PART : LAST_PART;
  const writer = writeCommandHead(new BinaryWriter(bytes.length + 32), procedure, 1);
  if (procedure === LAST_PART) writer.u32(crc32c(command));
  return writer.u32(offset).raw(bytes).take();
}

const decodePart = (reader: BinaryReader): Part => ({ offset: reader.u32(), bytes: reader.rest() });

const isLastPart = (command: Uint8Array): boolean =>
  command.length > 2 && command[0]! + command[1]! * 256 === LAST_PART && command[2] === 1;

type CommandChecks = Pick<StateMachine, 'knows' | 'levelWanted'>;

/** Apply's step before each command. */
export class PartJoiner {
  readonly #tx: MachineTransaction;
  readonly #checks: CommandChecks;
  readonly #begin: () => void;

  /** `begin` starts a transaction that no command has asked for. */
  constructor(tx: MachineTransaction, checks: CommandChecks, begin: () => void) {
    this.#tx = tx;
    this.#checks = checks;
    this.#begin = begin;
  }

  /** The command itself, or the one that it completes as a last part. Undefined if malformed. */
  whole(origin: MemberId, command: Uint8Array): Uint8Array | undefined {
    return isLastPart(command) ? this.#join(origin, command) : command;
  }

  /** The parts are dropped in a transaction of their own, because the command may be undone. */
  #join(origin: MemberId, lastPart: Uint8Array): Uint8Array | undefined {
    const checks = this.#checks;
    this.#begin();
    try {
      const command = joinParts(this.#tx, origin, lastPart);
      this.#tx.commit();
      // The leader could check only the heads of the parts.
      const isAllowed = command && checks.knows(command) && checks.levelWanted(command) === 0;
      return isAllowed ? command : undefined;
    } catch (error) {
      if (error instanceof BinaryFormatError) return undefined;
      throw error;
    }
  }
}

/**
 * Drops a member's parts, and returns the command that `lastPart` completes. Undefined if a part is
 * missing or foreign. Throws BinaryFormatError, before it writes, if `lastPart` is malformed.
 */
function joinParts(
  tx: Transaction,
  origin: MemberId,
  lastPart: Uint8Array,
): Uint8Array | undefined {
  const reader = new BinaryReader(decodeCommand(lastPart).args);
  const checksum = reader.u32();
  const last = decodePart(reader);
  const prefix = prefixOf(origin);
  const parts: Uint8Array[] = [];
  let offset = 0;
  while (offset < last.offset) {
    const part = tx.get(COMMAND_PARTS, prefix + offset)?.value;
    if (!part?.length) break;
    parts.push(part);
    offset += part.length;
  }
  dropParts(tx, prefix);
  if (offset !== last.offset) return undefined;
  const command = Buffer.concat([...parts, last.bytes]);
  return crc32c(command) === checksum ? withAnnotationOf(lastPart, command) : undefined;
}

/** A member adds the author to what it submits, so only the parts have one. */
function withAnnotationOf(part: Uint8Array, command: Uint8Array): Uint8Array {
  const annotation = annotationOf(part);
  return annotation === undefined ? command : annotated(command, annotation);
}

const part: Procedure<Part, undefined> = {
  id: PART,
  version: 1,
  name: 'system.part',
  readOnly: false,
  since: SINCE.commandParts,
  decode: decodePart,
  run(tx, { offset, bytes }): undefined {
    const prefix = prefixOf(tx.origin);
    if (offset === 0) dropParts(tx, prefix);
    tx.put(COMMAND_PARTS, prefix + offset, copyBytes(bytes));
    tx.put(COMMAND_PARTS, prefix, EMPTY_BYTES, { deadline: tx.time + KEPT_MS });
  },
};

/** It is registered so that members accept it. Apply runs the joined command in its place. */
const lastPart: Procedure<Part, undefined> = {
  ...part,
  id: LAST_PART,
  name: 'system.last-part',
  run: () => undefined,
};

export const PARTS_EXTENSION: Extension = {
  name: 'command-parts',
  keyspaces: [COMMAND_PARTS],
  procedures: [part, lastPart],
};
