import {
  BinaryFormatError,
  type ClusterTimeMs,
  UnknownFormatError,
  type WallTimeMs,
} from '@lockstep/model';
import { checkPiece, type NamedPiece, readSummary } from '../format/index.ts';
import type { Target } from '../target/target.ts';
import { listPieces } from './progress.ts';

/** Deletes what has expired by both clocks, and returns the oldest snapshot that remains. */
export async function prune(
  target: Target,
  timeline: string,
  now: { readonly wall: WallTimeMs; readonly time: ClusterTimeMs },
  retentionMs: number,
  signal: AbortSignal,
): Promise<NamedPiece | undefined> {
  const snapshots = await listPieces(target, timeline, 'snapshot', signal);
  const logs = await listPieces(target, timeline, 'log', signal);
  // Cluster time never runs early, so neither a wall clock that jumps nor an outage ages a piece.
  let old: NamedPiece[] = [];
  for (const piece of snapshots) {
    const { name } = piece;
    const summary = await readSummary(name, target.get(name, signal)).catch(unlessUnreadable);
    if (summary !== undefined && now.time - summary.time < retentionMs) break;
    old.push(piece);
  }
  for (;;) {
    const expired = expiredPieces(old, logs, now.wall, retentionMs);
    if (expired.length === 0) return snapshots[0];
    // The oldest kept points will depend on this snapshot alone.
    const base = old.find((one) => !expired.includes(one))!;
    if (await checkPiece(target.get(base.name, signal)).then(() => true, unlessUnreadable)) {
      for (const { name } of expired) await target.delete(name, signal);
      return base;
    }
    old = old.slice(0, old.indexOf(base));
  }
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
