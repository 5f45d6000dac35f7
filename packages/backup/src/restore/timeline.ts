// What can be restored, worked out from the names of the pieces alone.
import type { Index, Revision, WallTimeMs } from '@lockstep/model';
import { type NamedPiece, parsePieceName } from '../format/index.ts';
import { type Note, notesIn } from '../format/notes.ts';
import type { StoredFile } from '../target/target.ts';

export interface Piece extends NamedPiece {
  readonly size: number;
}

/** One history of one cluster. Both lists are sorted by `last`. */
export interface Timeline {
  readonly name: string;
  readonly snapshots: readonly Piece[];
  readonly logs: readonly Piece[];
  readonly notes?: readonly Note[] | undefined;
}

/** The state after an entry. */
export interface Point {
  readonly index: Index;
  readonly revision: Revision;
  readonly wall: WallTimeMs;
}

/** Every index from `from` to `to` can be restored. */
export interface Range {
  readonly from: Point;
  readonly to: Point;
  readonly snapshots: readonly Piece[];
  /** Each piece continues the one before it, and the first continues the first snapshot. */
  readonly logs: readonly Piece[];
}

/** No index between the two points can be restored. Without `before`, no later one can. */
export interface Gap {
  readonly after: Point;
  readonly before: Point | undefined;
  /** The first entries that no piece holds. */
  readonly missing: { readonly first: Index; readonly last: Index };
  /** The entries were stored, so a piece is lost. Otherwise a snapshot resumed the backup. */
  readonly isLost: boolean;
}

export const endOf = ({ last, revision, wallMax }: Piece): Point => ({
  index: last,
  revision,
  wall: wallMax,
});

/** In the order in which they began. Other files are ignored. */
export function timelinesOf(files: readonly StoredFile[]): Timeline[] {
  const timelines = new Map<string, { name: string; snapshots: Piece[]; logs: Piece[] }>();
  // A listing is sorted by name, and so by `last`.
  for (const { name, size } of files) {
    const piece = parsePieceName(name);
    if (piece === undefined) continue;
    const own = timelines.get(piece.timeline) ?? { name: piece.timeline, snapshots: [], logs: [] };
    timelines.set(own.name, own);
    (piece.kind === 'log' ? own.logs : own.snapshots).push({ ...piece, size });
  }
  const begun = ({ name }: Timeline): number => Number(name.split('-')[1]);
  return [...timelines.values()]
    .map((one) => ({ ...one, notes: notesIn(one.name, files) }))
    .sort((a, b) => begun(a) - begun(b));
}

/** The pieces that continue the state at `index` without a gap, as far as they go. */
export function chainAfter(logs: readonly Piece[], index: Index): Piece[] {
  const chain: Piece[] = [];
  let end = index;
  for (const piece of logs) {
    if (piece.first > end + 1 || piece.last <= end) continue;
    chain.push(piece);
    end = piece.last;
  }
  return chain;
}

export function rangesOf({ snapshots, logs }: Timeline): Range[] {
  const ranges: Range[] = [];
  for (const snapshot of snapshots) {
    if (snapshot.last <= (ranges.at(-1)?.to.index ?? -1)) continue;
    const chain = chainAfter(logs, snapshot.last);
    const [from, to] = [endOf(snapshot), endOf(chain.at(-1) ?? snapshot)];
    const within = snapshots.filter(({ last }) => last >= from.index && last <= to.index);
    ranges.push({ from, to, snapshots: within, logs: chain });
  }
  return ranges;
}

export function gapsOf(timeline: Timeline): Gap[] {
  const ranges = rangesOf(timeline);
  return ranges.flatMap(({ to: after }, i): Gap[] => {
    const before = ranges[i + 1]?.from;
    const unreached = before?.index ?? Number.POSITIVE_INFINITY;
    const resumed = timeline.logs.reduce(
      (lowest, { first }) => (first > after.index ? Math.min(lowest, first) : lowest),
      unreached + 1,
    );
    if (!Number.isFinite(resumed)) return [];
    const missing = { first: after.index + 1, last: resumed - 1 };
    const isLost = before === undefined || !isRealGap(missing, before, timeline.notes ?? []);
    return [{ after, before, missing, isLost }];
  });
}

function isRealGap(
  { first, last }: Gap['missing'],
  before: Point,
  notes: readonly Note[],
): boolean {
  if (notes.some((note) => note.kind === 'gap' && note.first! <= first && last <= note.number)) {
    return true;
  }
  // Where an archive has no notes, a real gap ends at a snapshot.
  const isRecorded = notes.some(
    ({ kind, number }) => kind === 'tracked' && number === before.index,
  );
  return !isRecorded && last >= before.index;
}

export const formatTime = (wall: WallTimeMs): string =>
  new Date(wall).toISOString().replace('T', ' ');

export const describePoint = ({ index, revision, wall }: Point): string =>
  `${formatTime(wall)} (revision ${revision}, index ${index})`;

export function describeGap({ after, missing, isLost }: Gap): string {
  const { first, last } = missing;
  const entries = `log entries ${first} to ${last} (after ${formatTime(after.wall)})`;
  return isLost ? `the piece with ${entries} is missing` : `${entries} are not stored`;
}
