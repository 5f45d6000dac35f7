import type {
  BinaryReader,
  BinaryWriter,
  ByteString,
  Incarnation,
  MemberId,
  Sequence,
} from '@lockstep/model';
import { probe } from '@lockstep/model';
import type { VoidReason } from '../contract.ts';
import { SystemRow, Table, u64Key } from '../records/checkpoint-rows.ts';

class DuplicateRow extends SystemRow {
  readonly member: MemberId;
  readonly #key: ByteString;
  incarnation: Incarnation = 0;
  lastSequence: Sequence = 0;
  /** False once the incarnation's lease has expired: its later commands are void. */
  alive = false;

  constructor(member: MemberId) {
    super();
    this.member = member;
    this.#key = u64Key(member);
  }

  get table(): number {
    return Table.Duplicates;
  }

  checkpointKey(): ByteString {
    return this.#key;
  }

  encode(writer: BinaryWriter): void {
    writer
      .varint(this.incarnation)
      .varint(this.lastSequence)
      .u8(this.alive ? 1 : 0);
  }
}

export function decodeDuplicate(member: MemberId, reader: BinaryReader): DuplicateRow {
  const row = new DuplicateRow(member);
  row.incarnation = reader.varint();
  row.lastSequence = reader.varint();
  row.alive = reader.u8() === 1;
  return row;
}

/** The first `skip` commands of a run are duplicates. With a `reason`, all of them are void. */
export interface RunVerdict {
  readonly skip: number;
  readonly reason: VoidReason | undefined;
}

const ALL_NEW: RunVerdict = { skip: 0, reason: undefined };

/**
 * The last applied sequence of each member's incarnation. It ensures that each command is applied
 * at most once, in its origin's order. It is updated once per run, not per command.
 */
export class DuplicateTable {
  readonly rows = new Map<MemberId, DuplicateRow>();

  ofMember(member: MemberId): DuplicateRow {
    let row = this.rows.get(member);
    if (row === undefined) {
      row = new DuplicateRow(member);
      this.rows.set(member, row);
    }
    return row;
  }

  /** Checks a numbered run, and advances the last sequence past the commands that will apply. */
  admit(member: MemberId, incarnation: Incarnation, first: Sequence, count: number): RunVerdict {
    const row = this.rows.get(member);
    if (row === undefined || incarnation > row.incarnation) return { skip: 0, reason: 'gap' };
    if (incarnation < row.incarnation || !row.alive) {
      probe('run of a former incarnation is void');
      return { skip: 0, reason: 'old-incarnation' };
    }
    if (first > row.lastSequence + 1) {
      probe('run with a gap is void');
      return { skip: 0, reason: 'gap' };
    }
    const skip = Math.min(row.lastSequence + 1 - first, count);
    if (skip < count) row.lastSequence = first + count - 1;
    if (skip === 0) return ALL_NEW;
    probe('run with duplicates');
    return { skip, reason: undefined };
  }
}
