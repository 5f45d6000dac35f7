import {
  type BinaryReader,
  BinaryWriter,
  type Incarnation,
  type Index,
  type MemberId,
  type Term,
} from '@lockstep/model';

/** Gossip of `PositionChecks`. */
export const POSITION = ':position';
export const LAST_SEEN = ':remembered';
export const DIVERGED = ':diverged';

/** A committed entry. Its timestamps distinguish it from another of the same index and term. */
export interface EntryId {
  readonly index: Index;
  readonly term: Term;
  readonly time: number;
  readonly wall: number;
}

/** What a member has on disk. */
export interface Position {
  /** Random: a copy of a directory may repeat an incarnation, and a copy of a machine its clock. */
  readonly processId: number;
  readonly incarnation: Incarnation;
  readonly term: Term;
  readonly vote: MemberId;
  readonly applied: EntryId;
}

/** What a member knows about the peer that it sends this to. */
export interface LastSeen {
  /** Incarnation in the peer's replicated member record; 0 when there is none. */
  readonly recorded: Incarnation;
  readonly position: Position | undefined;
}

function writePosition(writer: BinaryWriter, position: Position): BinaryWriter {
  const { processId, incarnation, term, vote, applied } = position;
  writer.f64(processId).varint(incarnation).varint(term).varint(vote);
  return writer.varint(applied.index).varint(applied.term).f64(applied.time).f64(applied.wall);
}

export function encodePosition(position: Position): Uint8Array {
  return writePosition(new BinaryWriter(64), position).take();
}

export function readPosition(reader: BinaryReader): Position {
  return {
    processId: reader.f64(),
    incarnation: reader.varint(),
    term: reader.varint(),
    vote: reader.varint(),
    applied: {
      index: reader.varint(),
      term: reader.varint(),
      time: reader.f64(),
      wall: reader.f64(),
    },
  };
}

export function encodeLastSeen({ recorded, position }: LastSeen): Uint8Array {
  const writer = new BinaryWriter(80).varint(recorded).u8(position === undefined ? 0 : 1);
  return (position === undefined ? writer : writePosition(writer, position)).take();
}

export function readLastSeen(reader: BinaryReader): LastSeen {
  const recorded = reader.varint();
  return { recorded, position: reader.u8() === 0 ? undefined : readPosition(reader) };
}
