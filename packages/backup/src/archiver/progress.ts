import type { Index, Revision, WallTimeMs } from '@lockstep/model';
import { type NamedPiece, parsePieceName, piecePrefix } from '../format/index.ts';
import type { Target } from '../target/target.ts';

export interface Point {
  readonly name: string;
  readonly last: Index;
  readonly revision: Revision;
  readonly wallMax: WallTimeMs;
}

/** How far a timeline is stored. The uploader gossips it, and can read it again from the target. */
export interface Progress {
  readonly timeline: string;
  /** The oldest and the newest snapshot. */
  readonly oldest?: Point | undefined;
  readonly snapshot?: Point | undefined;
  /** The piece after which the log continues. Absent if only a new snapshot is a safe start. */
  readonly end?: Point | undefined;
  /** The public keys of `snapshot`. See `keysOf`. */
  readonly keys?: string | undefined;
}

export const pointOf = ({ name, last, revision, wallMax }: NamedPiece): Point => ({
  name,
  last,
  revision,
  wallMax,
});

/** Ascending by their last index. */
export async function listPieces(
  target: Target,
  timeline: string,
  kind: NamedPiece['kind'],
  signal: AbortSignal,
): Promise<NamedPiece[]> {
  const files = await target.list(piecePrefix(timeline, kind), signal);
  return files.flatMap(({ name }) => parsePieceName(name) ?? []);
}
