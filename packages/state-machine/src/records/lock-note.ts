import {
  type BinaryReader,
  type BinaryWriter,
  type ByteString,
  copyBytes,
  UnknownFormatError,
} from '@lockstep/model';
import type { Lifetime, LockNote, Sharer } from '../contract.ts';
import { SystemRow, Table, u16Key } from './checkpoint-rows.ts';
import type { DeadlineEntry } from './deadline-index.ts';
import type { KeyspaceTable } from './keyspace.ts';

/** Bits of the byte that ends a note of feature level 2; level 3 adds fields after it. */
const ASKED_AGAIN = 1;
const HAS_LIFETIMES = 2;
const HAS_WAKE_AT = 4;
const KNOWN_FLAGS = ASKED_AGAIN | HAS_LIFETIMES | HAS_WAKE_AT;

/** A lock note's checkpoint row, keyed by (keyspace, key). */
export class LockNoteRow extends SystemRow {
  readonly space: KeyspaceTable;
  readonly key: ByteString;
  note: LockNote;
  /** Made when the note first has a `wakeAt`. */
  timer: DeadlineEntry<LockNoteRow> | undefined = undefined;

  constructor(space: KeyspaceTable, key: ByteString, note: LockNote) {
    super();
    this.space = space;
    this.key = key;
    this.note = note;
  }

  get table(): number {
    return Table.LockNotes;
  }

  checkpointKey(): ByteString {
    return u16Key(this.space.definition.id) + this.key;
  }

  encode(writer: BinaryWriter): void {
    const { token, acquiredAt, acquiredWall, origin, holds, meta, sharers } = this.note;
    writer.f64(token).f64(acquiredAt).f64(acquiredWall).varint(origin).varint(holds).bytes(meta);
    // Feature level 2 adds the sharers and `askedAgain`.
    const { askedAgain, lifetimes, wakeAt } = this.note;
    const flags =
      (askedAgain ? ASKED_AGAIN : 0) | (lifetimes ? HAS_LIFETIMES : 0) | (wakeAt ? HAS_WAKE_AT : 0);
    if (sharers === undefined && flags === 0) return;
    writer.varint(sharers?.length ?? 0);
    for (const { owner, deadline } of sharers ?? []) writer.byteString(owner).f64(deadline);
    if (flags !== 0) writer.u8(flags);
    if (lifetimes) writer.varint(lifetimes.length);
    for (const { lease, deadline } of lifetimes ?? []) writer.varint(lease).f64(deadline);
    if (wakeAt) writer.f64(wakeAt);
  }
}

/** Bytes a note counts against the quota. */
export function noteBytes({ key, note }: LockNoteRow): number {
  let bytes = 96 + key.length + note.meta.length + 48 * (note.lifetimes?.length ?? 0);
  for (const { owner } of note.sharers ?? []) bytes += 48 + owner.length;
  return bytes;
}

export function decodeLockNote(reader: BinaryReader): LockNote {
  const note = {
    token: reader.f64(),
    acquiredAt: reader.f64(),
    acquiredWall: reader.f64(),
    origin: reader.varint(),
    holds: reader.varint(),
    meta: copyBytes(reader.bytes()),
  };
  if (reader.remaining === 0) return note;
  const sharers: Sharer[] = [];
  for (let left = reader.varint(); left > 0; left--) {
    sharers.push({ owner: reader.byteString(), deadline: reader.f64() });
  }
  const flags = reader.remaining > 0 ? reader.u8() : 0;
  if (flags > KNOWN_FLAGS) throw new UnknownFormatError(`lock note flags ${flags} are unknown`);
  return {
    ...note,
    ...(sharers.length > 0 && { sharers }),
    ...((flags & ASKED_AGAIN) !== 0 && { askedAgain: true }),
    ...((flags & HAS_LIFETIMES) !== 0 && { lifetimes: decodeLifetimes(reader) }),
    ...((flags & HAS_WAKE_AT) !== 0 && { wakeAt: reader.f64() }),
  };
}

function decodeLifetimes(reader: BinaryReader): Lifetime[] {
  const lifetimes: Lifetime[] = [];
  for (let left = reader.varint(); left > 0; left--) {
    lifetimes.push({ lease: reader.varint(), deadline: reader.f64() });
  }
  return lifetimes;
}
