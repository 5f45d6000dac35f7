// A time or a revision means the state just before the first entry that is beyond it. That index
// stays the same while the archive grows, also if the wall clock goes backwards.
import { entryStamps, type Index, type Revision, type WallTimeMs } from '@lockstep/model';
import type { Archive } from './archive.ts';
import { replay, unreachable, type WithScratch } from './replay.ts';
import {
  chainAfter,
  describeGap,
  describePoint,
  endOf,
  formatTime,
  gapsOf,
  type Piece,
  type Point,
  rangesOf,
  type Timeline,
} from './timeline.ts';

export type Wanted =
  | { readonly by: 'newest' }
  | { readonly by: keyof Point; readonly value: Index | Revision | WallTimeMs };

export interface Resolved {
  readonly index: Index;
  /** The clock went backwards: this later entry is not after the wanted time either. */
  readonly alsoIndex?: Index | undefined;
}

export async function resolvePoint(
  archive: Archive,
  timeline: Timeline,
  wanted: Wanted,
  withScratch: WithScratch,
): Promise<Resolved> {
  if (wanted.by === 'newest') {
    const { snapshots, logs } = timeline;
    const index = Math.max(snapshots.at(-1)?.last ?? 0, logs.at(-1)?.last ?? 0);
    const unknown = archive.unknownAfter(timeline, index);
    if (unknown === undefined) return { index };
    throw new Error(
      `this version does not understand the name of ${archive.target.url}/${unknown}, which may ` +
        `hold a newer state; use the version that wrote it, or pass --at-index ${index}`,
    );
  }
  const { by, value } = wanted;
  const isBeyond = (piece: Piece): boolean => endOf(piece)[by] > value;
  for (const { snapshots, logs, to } of rangesOf(timeline)) {
    const start = snapshots.find((piece) => !isBeyond(piece));
    if (start === undefined) continue;
    if (by === 'index' && value <= to.index) return { index: value };
    for (const piece of chainAfter(logs, start.last).filter(isBeyond)) {
      const found =
        by === 'wall'
          ? await findTime(archive, timeline, piece, start.last, value)
          : await findRevision(archive, timeline, piece, value, withScratch);
      if (found !== undefined) return found;
    }
    if (to[by] === value) return { index: to.index };
  }
  throw outside(timeline, by, value);
}

async function findTime(
  archive: Archive,
  timeline: Timeline,
  piece: Piece,
  start: Index,
  wall: WallTimeMs,
): Promise<Resolved | undefined> {
  const later = timeline.logs.filter(({ last }) => last > piece.last);
  for await (const [, log] of archive.logs([piece])) {
    if (log === undefined) throw unreachable(archive, timeline, Math.max(piece.first, start + 1));
    const entries = log.entries.filter(({ index }) => index > start);
    const beyond = entries.find(({ data }) => entryStamps(data).wall > wall);
    if (beyond === undefined) return undefined;
    const index = beyond.index - 1;
    const again =
      later.findLast(({ wallMax }) => wallMax <= wall)?.last ??
      entries.findLast(({ data }) => entryStamps(data).wall <= wall)?.index;
    return { index, alsoIndex: again !== undefined && again > index ? again : undefined };
  }
}

/** Only apply knows the revision after an entry, so this replays the piece in a scratch state. */
function findRevision(
  archive: Archive,
  timeline: Timeline,
  piece: Piece,
  revision: Revision,
  withScratch: WithScratch,
): Promise<Resolved> {
  const snapshots = timeline.snapshots.filter((snapshot) => snapshot.revision <= revision);
  return withScratch(async (checkpoint) => {
    const { machine } = checkpoint;
    let beyond: Index | undefined;
    await replay(archive, { ...timeline, snapshots }, piece.last, checkpoint, () => {
      if (machine.revision > revision) beyond ??= machine.appliedIndex;
    });
    return { index: beyond! - 1 };
  });
}

function outside(timeline: Timeline, by: keyof Point, value: number): Error {
  const what = by === 'wall' ? formatTime(value) : `${by} ${value}`;
  const ranges = rangesOf(timeline);
  if (ranges.length === 0) return new Error(`cluster ${timeline.name} has stored no snapshot`);
  const last = ranges.findLast(({ to }) => to[by] < value)?.to;
  const next = ranges.find(({ from }) => from[by] > value)?.from;
  const gap = gapsOf(timeline).find(({ after }) => after.index === last?.index);
  const offer = (name: string, point: Point | undefined): string[] =>
    point ? [`the ${name} is ${describePoint(point)}: pass --at-index ${point.index}`] : [];
  const parts = gap
    ? [`${what} cannot be restored: ${describeGap(gap)}`, ...offer('last point before it', last)]
    : [`${what} is outside the archive`, ...offer('newest point', last)];
  const after = offer(last === undefined ? 'oldest point' : 'first point after it', next);
  return new Error([...parts, ...after].join('; '));
}
