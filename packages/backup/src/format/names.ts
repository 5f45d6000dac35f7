import type { Index, Revision, WallTimeMs } from '@lockstep/model';
import type { Summary } from './summary.ts';

/**
 * A timeline is one history of one cluster, and the folder of its pieces. The cluster id alone
 * would not do: a cluster that is created again with the same flags gets the same id.
 */
export const timelineName = (cluster: string, begunMs: WallTimeMs): string =>
  `${cluster}-${digits(begunMs, 13)}`;

export function parseTimeline(name: string): { cluster: string; begunMs: WallTimeMs } | undefined {
  const match = /^([0-9a-f]{16})-(\d{13})$/.exec(name);
  return match === null ? undefined : { cluster: match[1]!, begunMs: Number(match[2]) };
}

/** What a piece's name says. A listing is enough to find gaps, and the pieces for a point. */
export interface NamedPiece {
  /** The path within the target. */
  readonly name: string;
  readonly kind: Summary['kind'];
  readonly timeline: string;
  readonly first: Index;
  readonly last: Index;
  readonly revision: Revision;
  /** Rounded up to whole milliseconds. */
  readonly wallMax: WallTimeMs;
  readonly hasDeletions: boolean;
}

const digits = (value: number, width = 1): string =>
  String(Math.max(0, Math.ceil(value))).padStart(width, '0');

/** The names of a timeline's pieces of one kind begin with this, and sort by `last`. */
export const piecePrefix = (timeline: string, kind: Summary['kind'], last?: Index): string =>
  `${timeline}/${kind}/${last === undefined ? '' : digits(last, 16)}`;

export function pieceName(summary: Summary): string {
  const { timeline, kind, first, last, revision, wallMax, deletions } = summary;
  const flag = deletions.length > 0 ? '-d' : '';
  return `${piecePrefix(timeline, kind, last)}-f${first}-r${revision}-t${digits(wallMax)}${flag}`;
}

const PIECE =
  /^([0-9a-f]{16}-\d{13})\/(log|snapshot)\/(\d{16})-f(\d{1,16})-r(\d{1,16})-t(\d{1,16})(-d)?$/;

/** The last time that a `Date` can hold. */
const WALL_MS_MAX = 8.64e15;

/** Undefined for any other file. */
export function parsePieceName(name: string): NamedPiece | undefined {
  const match = PIECE.exec(name);
  if (match === null || Number(match[6]) > WALL_MS_MAX) return undefined;
  if (!match.slice(3, 6).map(Number).every(Number.isSafeInteger)) return undefined;
  return {
    name,
    kind: match[2] as Summary['kind'],
    timeline: match[1]!,
    first: Number(match[4]),
    last: Number(match[3]),
    revision: Number(match[5]),
    wallMax: Number(match[6]),
    hasDeletions: match[7] !== undefined,
  };
}

/** What the name of a piece says in every version of the format. */
export function parseAnyPieceName(name: string): Pick<NamedPiece, 'timeline' | 'last'> | undefined {
  const match = /^([0-9a-f]{16}-\d{13})\/[^/]+\/(\d{16})/.exec(name);
  return match === null ? undefined : { timeline: match[1]!, last: Number(match[2]) };
}

/** By these files, members find their timeline again. A restore does not need them. */
export const MEMBERS_PREFIX = 'members/';

/** Says that the member with this data directory belongs to the timeline. */
export const memberFileName = (timeline: string, directory: string): string =>
  `${MEMBERS_PREFIX}${timeline}_${directory}`;
