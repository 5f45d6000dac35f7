import { type BinaryReader, type BinaryWriter, type ByteString, copyBytes } from '@lockstep/model';
import type { LockNote, Sharer } from '../contract.ts';
import { SystemRow, Table, u16Key } from '../image.ts';
import type { KeyspaceTable } from '../keyspace.ts';

/** A lock's note in the image, under (keyspace, key). */
export class LockNoteRow extends SystemRow {
  readonly space: KeyspaceTable;
  readonly key: ByteString;
  note: LockNote;

  constructor(space: KeyspaceTable, key: ByteString, note: LockNote) {
    super();
    this.space = space;
    this.key = key;
    this.note = note;
  }

  get table(): number {
    return Table.LockNotes;
  }

  imageKey(): ByteString {
    return u16Key(this.space.definition.id) + this.key;
  }

  encode(writer: BinaryWriter): void {
    const { token, acquiredAt, acquiredWall, origin, holds, meta, sharers } = this.note;
    writer.f64(token).f64(acquiredAt).f64(acquiredWall).varint(origin).varint(holds).bytes(meta);
    // Feature level 2: who shares it, and whether it was asked for again.
    const { askedAgain } = this.note;
    if (sharers === undefined && !askedAgain) return;
    writer.varint(sharers?.length ?? 0);
    for (const { owner, deadline } of sharers ?? []) writer.byteString(owner).f64(deadline);
    if (askedAgain) writer.u8(1);
  }
}

/** Bytes a note counts against the quota. */
export function noteBytes({ key, note }: LockNoteRow): number {
  let bytes = 96 + key.length + note.meta.length;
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
  const askedAgain = reader.remaining > 0;
  return { ...note, ...(sharers.length > 0 && { sharers }), ...(askedAgain && { askedAgain }) };
}
