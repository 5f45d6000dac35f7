import { type BinaryReader, BinaryWriter, probe, SINCE, writeCommandHead } from '@lockstep/model';
import type { Procedure } from '@lockstep/state-machine';
import { accessOf } from '../state/auth/keyspaces.ts';
import { MEMBER } from '../state/auth/records.ts';
import { ETCD } from '../state/keyspace.ts';
import { type Failure, failure, ProcedureId } from './outcome.ts';

export interface CompactResult {
  readonly kind: 'compact';
}

/** `revision` is any int64 a client sent. */
export function writeCompact(writer: BinaryWriter, revision: number): void {
  writer.f64(revision);
}

/** A compaction that a member proposes itself, without authentication. */
export function encodeMemberCompact(revision: number): Uint8Array {
  const writer = writeCommandHead(new BinaryWriter(16), ProcedureId.Compact, 1, MEMBER);
  writeCompact(writer, revision);
  return writer.take();
}

export const compactProcedure: Procedure<number, CompactResult | Failure> = {
  id: ProcedureId.Compact,
  version: 1,
  name: 'etcd.compact',
  readOnly: false,
  decode: (reader: BinaryReader) => reader.f64(),
  run(tx, revision) {
    const refusal = accessOf(tx).root();
    if (refusal !== undefined) return failure(refusal);
    if (revision > tx.revision) return failure('FUTURE_REVISION');
    const compacted = tx.compactedRevision(ETCD);
    if (revision === 0 && compacted === 0) return { kind: 'compact' };
    if (revision <= compacted) {
      probe('compaction of what is compacted');
      return failure('COMPACTED');
    }
    tx.compact(ETCD, revision);
    return { kind: 'compact' };
  },
};

/** No client asked for this compaction, so it spares the watchers that have missed nothing. */
export const autoCompactProcedure: typeof compactProcedure = {
  ...compactProcedure,
  version: 2,
  since: SINCE.quietWatchers,
  run(tx, revision) {
    if (revision > tx.revision) return failure('FUTURE_REVISION');
    if (revision <= tx.compactedRevision(ETCD)) return failure('COMPACTED');
    tx.compactAutomatically(ETCD, revision);
    return { kind: 'compact' };
  },
};

export function encodeAutoCompact(revision: number): Uint8Array {
  const { id, version } = autoCompactProcedure;
  return writeCommandHead(new BinaryWriter(16), id, version, MEMBER).f64(revision).take();
}
