// The data of a log entry. Its member encodes it once, and the leader appends it as it is.
import {
  asBuffer,
  BinaryFormatError,
  BinaryReader,
  BinaryWriter,
  type Incarnation,
  type MemberId,
  type Term,
} from '@lockstep/model';
import type { Change } from './members.ts';

const Format = { Commands: 1, Change: 2 } as const;

export interface Batch {
  /** Whether its one command is a `Change`, as JSON. */
  readonly isChange: boolean;
  /** Only the leader of this term may append it. */
  readonly term: Term;
  readonly origin: MemberId;
  readonly incarnation: Incarnation;
  /** See `Proposals`. */
  readonly session: number;
  /** Counts the batches of a session, from 1. */
  readonly number: number;
  /** A batch without any is a comparison of states. See `Comparisons`. */
  readonly commands: readonly Buffer[];
}

export function encodeBatch(batch: Batch): Uint8Array {
  let bytes = 48;
  for (const command of batch.commands) bytes += command.length + 4;
  const writer = new BinaryWriter(bytes).u8(batch.isChange ? Format.Change : Format.Commands);
  writer.varint(batch.term).varint(batch.origin).varint(batch.incarnation);
  writer.varint(batch.session).varint(batch.number);
  for (const command of batch.commands) writer.bytes(command);
  return writer.take();
}

/** The commands are views of `data`. Throws BinaryFormatError. */
export function decodeBatch(data: Uint8Array): Batch {
  const reader = new BinaryReader(data);
  const format = reader.u8();
  if (format !== Format.Commands && format !== Format.Change) {
    throw new BinaryFormatError(`entry format ${format} is unknown: upgrade this member`);
  }
  const commands: Buffer[] = [];
  const batch = {
    isChange: format === Format.Change,
    term: reader.varint(),
    origin: reader.varint(),
    incarnation: reader.varint(),
    session: reader.varint(),
    number: reader.varint(),
    commands,
  };
  while (reader.remaining > 0) commands.push(asBuffer(reader.bytes()));
  return batch;
}

export function changeOf({ commands }: Batch): Change {
  return JSON.parse(String(commands[0]));
}
