import type { WallTimeMs } from '@lockstep/model';
import type { NamedPiece } from '../format/index.ts';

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
