import type { BinaryReader, BinaryWriter, Revision, WallTimeMs } from '@lockstep/model';

/**
 * A restored or recovered cluster must not repeat a revision of its source, nor of another cluster
 * restored from that source, and it knows neither. So it starts at a floor that grows with the wall
 * clock. A cluster that uses revisions more slowly than the floor grows stays below every later
 * floor.
 */
export const FLOOR_REVISIONS_PER_SECOND = 100_000;

/** Lua prints numbers below this exactly. The floor reaches it in 2056. */
export const REVISION_PRINTABLE_MAX = 10 ** 14;

/** The step of a restore that cannot rely on the clock. */
export const RESTORE_STEP_REVISIONS = 2 ** 32;

/** 1 January 2025. */
const FLOOR_EPOCH_MS = 1_735_689_600_000;

/** Lower than any floor, and higher than a cluster gets by counting from 1. */
const FLOOR_MIN = 2 ** 40;

const floorAt = (wallMs: WallTimeMs): Revision =>
  Math.floor(wallMs - FLOOR_EPOCH_MS) * (FLOOR_REVISIONS_PER_SECOND / 1000);

/** When a cluster with this first revision started, if that revision came from the clock. */
export const timeOfFloor = (revision: Revision): WallTimeMs =>
  FLOOR_EPOCH_MS + Math.ceil(revision / (FLOOR_REVISIONS_PER_SECOND / 1000));

export interface RevisionFloor {
  readonly revision: Revision;
  /**
   * `ahead`: the source was above the floor of its own time, and this cluster keeps that lead.
   * `wrong-clock`: the clock is before the source's last entry or beyond the floor's range, so the
   * revision takes a fixed step, which another restore would repeat.
   */
  readonly basis: 'clock' | 'ahead' | 'wrong-clock';
}

/** The first revision of a cluster that starts at `nowMs` from this state. */
export function revisionFloor(
  state: { readonly revision: Revision; readonly wall: WallTimeMs },
  nowMs: WallTimeMs,
): RevisionFloor {
  // An etcd snapshot has no wall time.
  const then = Math.max(floorAt(state.wall), FLOOR_MIN);
  const now = floorAt(nowMs);
  if (now <= then || now >= REVISION_PRINTABLE_MAX) {
    // It may be the source's clock that was wrong, so this clock's floor still applies.
    const least = now < REVISION_PRINTABLE_MAX ? now : 0;
    return {
      revision: Math.max(state.revision + RESTORE_STEP_REVISIONS, least),
      basis: 'wrong-clock',
    };
  }
  const lead = Math.max(0, state.revision - then);
  return { revision: now + lead, basis: lead > 0 ? 'ahead' : 'clock' };
}

/** How far the offline part of a restore or recovery raises the revision. */
export interface RevisionStep {
  /** Added to the step. */
  readonly bump?: number;
  /** The new cluster commits `revisionFloor` before it serves. */
  readonly floorFollows?: boolean;
}

export function writeRevisionStep(writer: BinaryWriter, step: RevisionStep): BinaryWriter {
  return writer.varint(step.bump ?? 0).u8(step.floorFollows === true ? 1 : 0);
}

export function readRevisionStep(reader: BinaryReader): RevisionStep {
  return { bump: reader.varint(), floorFollows: reader.u8() === 1 };
}

/**
 * A source that started at a floor gets no fixed step: the step would put the new cluster above the
 * floor for twelve hours, and a restore in that time would start below it.
 */
export function steppedRevision(revision: Revision, step: RevisionStep): Revision {
  const isNearFloor = step.floorFollows === true && revision >= FLOOR_MIN;
  return revision + (isNearFloor ? 1 : RESTORE_STEP_REVISIONS) + (step.bump ?? 0);
}
