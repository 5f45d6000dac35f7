import type { Index, Revision, WallTimeMs } from '@lockstep/model';
import type { NamedPiece } from '../format/index.ts';

export interface Point {
  readonly name: string;
  readonly last: Index;
  readonly revision: Revision;
  readonly wallMax: WallTimeMs;
  /** Known only if a running member stored the piece. */
  readonly size?: number | undefined;
}

/** What a check has found. */
export interface Damage {
  readonly at: WallTimeMs;
  readonly reason: string;
}

/** How far a timeline is stored. The uploader gossips it, and can read it again from the target. */
export interface Progress {
  readonly timeline: string;
  /** The oldest snapshot from which the log is unbroken, and the newest snapshot. */
  readonly oldest?: Point | undefined;
  readonly snapshot?: Point | undefined;
  /** The piece after which the log continues. Absent if only a new snapshot is a safe start. */
  readonly end?: Point | undefined;
  /** The public keys of `snapshot`. See `keysOf`. */
  readonly keys?: string | undefined;
  /** The feature level in the summary of `snapshot`. */
  readonly level?: number | undefined;
  /** No earlier snapshot is relied on, because of damage, a gap or retention. It never falls. */
  readonly floor?: Index | undefined;
  /** The last damage. It can be that of the timeline before. */
  readonly damage?: Damage | undefined;
  /** The last snapshot that was stored as a repair, and the last that was then read back intact. */
  readonly repair?: Index | undefined;
  readonly proven?: Index | undefined;
  /** The slow read-back has read all pieces whose turn came before this time. */
  readonly sweptAt?: WallTimeMs | undefined;
}

/** The floor of a timeline to which another cluster has written. No snapshot repairs that. */
export const ABANDONED: Index = Number.MAX_SAFE_INTEGER;

export const pointOf = ({ name, last, revision, wallMax }: NamedPiece): Point => ({
  name,
  last,
  revision,
  wallMax,
});

/** Whether the newest point needs a new snapshot before it can be relied on. */
export const isBroken = ({ snapshot, floor = 0 }: Progress): boolean =>
  (snapshot?.last ?? 0) < floor;

/** What damaged a piece may damage its replacement too, so a repair must be read back. */
export const isUnproven = ({ repair = 0, proven = 0 }: Progress): boolean => proven < repair;

const later = (a: Point | undefined, b: Point | undefined): Point | undefined =>
  (b?.last ?? -1) > (a?.last ?? -1) ? b : a;

/** Adds news about the same timeline. Nothing goes backwards, so old news does no harm. */
export function merged(known: Progress, news: Partial<Progress>): Progress {
  const snapshot = later(known.snapshot, news.snapshot);
  return {
    timeline: known.timeline,
    oldest: later(known.oldest, news.oldest),
    snapshot,
    end: later(known.end, news.end),
    keys: snapshot === known.snapshot ? known.keys : news.keys,
    level: snapshot === known.snapshot ? known.level : news.level,
    floor: Math.max(known.floor ?? 0, news.floor ?? 0),
    damage: (news.damage?.at ?? 0) > (known.damage?.at ?? 0) ? news.damage : known.damage,
    repair: Math.max(known.repair ?? 0, news.repair ?? 0),
    proven: Math.max(known.proven ?? 0, news.proven ?? 0),
    sweptAt: Math.max(known.sweptAt ?? 0, news.sweptAt ?? 0),
  };
}

/** The part that may be shown as safe: every point from `oldest` to `end` can be restored. */
export function reliable(progress: Progress): Progress {
  const { oldest, snapshot, end, floor = 0 } = progress;
  if (end === undefined || isBroken(progress) || isUnproven(progress)) {
    return { ...progress, oldest: undefined, snapshot: undefined, end: undefined };
  }
  const reachesBack = oldest !== undefined && oldest.last >= floor;
  return { ...progress, oldest: reachesBack ? oldest : snapshot, end: later(end, snapshot) };
}
