import {
  BinaryFormatError,
  type ClusterTimeMs,
  UnknownFormatError,
  type WallTimeMs,
} from '@lockstep/model';
import { checkPiece, type NamedPiece, readSummary } from '../format/index.ts';
import { noteName } from '../format/notes.ts';
import { TargetError } from '../target/target.ts';
import { listNotes, listPieces, putNote } from './folder.ts';
import type { Run } from './job.ts';
import { readStored } from './reading.ts';

export interface Expired {
  /** The oldest snapshot that remains. */
  readonly base: NamedPiece;
  readonly pieces: readonly NamedPiece[];
}

/** What has expired by both clocks. */
export async function findExpired(
  run: Run,
  timeline: string,
  now: { readonly wall: WallTimeMs; readonly time: ClusterTimeMs },
  retentionMs: number,
): Promise<Expired | undefined> {
  const snapshots = await listPieces(run, timeline, 'snapshot');
  // Cluster time never runs early, so neither a wall clock that jumps nor an outage ages a piece.
  let old: NamedPiece[] = snapshots;
  for (const { name, wallMax } of snapshots.toReversed()) {
    if (Math.abs(now.wall - wallMax) >= retentionMs) {
      const summary = await readStored(run, name, (bytes) => readSummary(name, bytes)).catch(
        unlessUnreadable,
      );
      if (summary !== undefined && now.time - summary.time >= retentionMs) break;
    }
    old = old.slice(0, -1);
  }
  const logs = old.length === 0 ? [] : await listPieces(run, timeline, 'log');
  for (;;) {
    const pieces = expiredPieces(old, logs, now.wall, retentionMs);
    if (pieces.length === 0) return undefined;
    // The oldest kept points will depend on this snapshot alone.
    const base = old.find((one) => !pieces.includes(one))!;
    const isIntact = await readStored(run, base.name, checkPiece).then(
      () => true,
      unlessUnreadable,
    );
    if (isIntact) return { base, pieces };
    old = old.slice(0, old.indexOf(base));
  }
}

/** Deletes what the target lets it delete, and returns the first refusal. */
export async function deleteExpired(
  run: Run,
  { base, pieces }: Expired,
): Promise<Error | undefined> {
  const { timeline } = base;
  const names = (kind: NamedPiece['kind']): string[] =>
    pieces.filter((piece) => piece.kind === kind).map(({ name }) => name);
  const keptSnapshot = await deleteEach(run, names('snapshot'));
  // The log after a snapshot that stays must not look lost.
  if (keptSnapshot) await putNote(run, timeline, { kind: 'gap', first: 0, number: base.last });
  const keptLog = await deleteEach(run, names('log'));
  const all = await listNotes(run, timeline);
  const notes = all.filter(({ kind, number }) => kind !== 'writer' && number < base.last);
  const keptNote = await deleteEach(
    run,
    notes.map((note) => noteName(timeline, note)),
  );
  return keptSnapshot ?? keptLog ?? keptNote;
}

/** Skips ever more files while deletes are refused, so a target that refuses all gets few. */
async function deleteEach(run: Run, names: readonly string[]): Promise<Error | undefined> {
  let refusal: Error | undefined;
  for (let [at, inARow] = [0, 0]; at < names.length; at += 2 ** Math.floor(inARow / 4)) {
    try {
      await run.delete(names[at]!);
      inARow = 0;
    } catch (error) {
      if (!(error instanceof TargetError) || error.fault === 'unreachable') throw error;
      refusal ??= error;
      inARow++;
    }
  }
  return refusal;
}

function unlessUnreadable(error: unknown): undefined {
  if (!(error instanceof BinaryFormatError || error instanceof UnknownFormatError)) throw error;
}

/**
 * The pieces that no point since `nowMs - retentionMs` needs: those before the last snapshot that
 * precedes all such points. Both lists are ascending. Snapshots come first, so that an interrupted
 * deletion leaves no snapshot without its log.
 */
export function expiredPieces(
  snapshots: readonly NamedPiece[],
  logs: readonly NamedPiece[],
  nowMs: WallTimeMs,
  retentionMs: number,
): NamedPiece[] {
  // The clock can go backwards, so a young piece can precede an old one. A piece that is dated
  // far ahead must not stop all deletion.
  const isYoung = ({ wallMax }: NamedPiece): boolean => Math.abs(nowMs - wallMax) < retentionMs;
  const firstYoung = logs.reduce(
    (first, piece) => (isYoung(piece) ? Math.min(first, piece.first) : first),
    snapshots.find(isYoung)?.last ?? Number.POSITIVE_INFINITY,
  );
  const base = snapshots.findLast(({ last, wallMax }) => last < firstYoung && wallMax < nowMs);
  if (base === undefined) return [];
  return [
    ...snapshots.filter(({ last }) => last < base.last),
    // The newest log piece says where the log continues.
    ...logs.slice(0, -1).filter(({ last }) => last <= base.last),
  ];
}
