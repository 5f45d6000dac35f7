import type {
  BinaryWriter,
  ByteString,
  ClusterTimeMs,
  Index,
  LeaseHandle,
  MemberId,
  Revision,
  Term,
  WallTimeMs,
} from '@lockstep/model';
import { type RowWriter, SystemRow, Table } from '../records/checkpoint-rows.ts';
import type { Lanes } from '../records/state-hash.ts';

/** The version of the checkpoint's layout. A member refuses any other version. */
export const CHECKPOINT_FORMAT = 1;

/** Counters and timestamps in one row, which ends each write of the checkpoint. */
export class MetaRow extends SystemRow {
  clusterId = 0n;
  appliedIndex: Index = 0;
  appliedTerm: Term = 0;
  time: ClusterTimeMs = 0;
  wall: WallTimeMs = 0;
  revision: Revision = 1;
  /** Last handle, waiter id and member id given; never reused. */
  lastLease: LeaseHandle = 0;
  lastWaiter = 0;
  lastMember: MemberId = 0;
  featureLevel = 1;
  /** Last revision that opened or closed a lease, by kind. */
  readonly sessionRevisions: Revision[] = [0, 0, 0, 0, 0, 0, 0, 0];
  /** The hash sum of all other rows, which a loaded checkpoint must match. */
  sumA = 0;
  sumB = 0;

  get table(): number {
    return Table.Meta;
  }

  checkpointKey(): ByteString {
    return '';
  }

  /** Without the sums, which are known only when the other rows have been hashed. */
  encode(writer: BinaryWriter): void {
    writer.u8(CHECKPOINT_FORMAT).i64(this.clusterId).f64(this.appliedIndex).f64(this.appliedTerm);
    writer.f64(this.time).f64(this.wall).f64(this.revision);
    writer.f64(this.lastLease).f64(this.lastWaiter).f64(this.lastMember);
    writer.varint(this.featureLevel).u8(this.sessionRevisions.length);
    for (const revision of this.sessionRevisions) writer.f64(revision);
  }

  /** Completes what `encode` has written. The row's own hash is not part of the sums. */
  seal(rows: RowWriter, encoded: Uint8Array): Uint8Array {
    rows
      .begin()
      .raw(encoded)
      .u32(this.sumA >>> 0)
      .u32(this.sumB >>> 0);
    const bytes = rows.seal(this.table, '');
    this.a = rows.hasher.a;
    this.b = rows.hasher.b;
    return bytes;
  }

  /** As of the last `seal` or load. */
  stateHash(): Lanes {
    return { a: (this.sumA + (this.a as number)) | 0, b: (this.sumB + this.b) | 0 };
  }
}
