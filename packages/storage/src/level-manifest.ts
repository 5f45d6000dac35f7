import { BinaryReader } from '@lockstep/model';
import { logRecords } from './level-log-file.ts';

/** Fields of an edit (version_edit.cc) by their tags. */
const Tag = {
  Comparator: 1,
  LogNumber: 2,
  CompactPointer: 5,
  DeletedFile: 6,
  NewFile: 7,
} as const;

export interface Manifest {
  /** Numbers of the database's tables. Other table files are leftovers of a crash. */
  readonly live: Set<number>;
  /** Logs with lower numbers are in the tables already. */
  readonly firstLog: number;
}

export function liveTables(manifest: Buffer): Set<number> {
  return readManifest(manifest).live;
}

export function readManifest(manifest: Buffer): Manifest {
  const live = new Set<number>();
  let firstLog = 0;
  for (const edit of logRecords(manifest)) {
    const reader = new BinaryReader(edit);
    while (reader.remaining > 0) {
      const tag = reader.varint();
      if (tag === Tag.Comparator) reader.bytes();
      else if (tag === Tag.LogNumber) firstLog = reader.varint();
      else if (tag === Tag.CompactPointer) {
        reader.varint();
        reader.bytes();
      } else if (tag === Tag.DeletedFile) {
        reader.varint();
        live.delete(reader.varint());
      } else if (tag === Tag.NewFile) {
        reader.varint();
        live.add(reader.varint());
        reader.varint();
        reader.bytes();
        reader.bytes();
      }
      // Every other field is one number: of a log, a file or a write.
      else reader.varint();
    }
  }
  return { live, firstLog };
}
