import { ETCD, encodeMemberCompact } from '@lockstep/adapter-etcd';
import type { Index, Revision } from '@lockstep/model';
import type { RestoredStart } from '@lockstep/replica';
import {
  encodeAdvanceRevision,
  FLOOR_REVISIONS_PER_SECOND,
  REVISION_PRINTABLE_MAX,
  type RevisionFloor,
  revisionFloor,
} from '@lockstep/state-machine';
import type { Logger } from 'pino';

const WARNINGS: Record<RevisionFloor['basis'], string | undefined> = {
  clock: undefined,
  ahead:
    'This revision is above the floor derived from the clock. To restore a different snapshot ' +
    'later, pass the highest token issued as --bump-revision.',
  'wrong-clock':
    'The clock is earlier than the data or out of range, so the revision takes a fixed step and ' +
    'another restore may repeat tokens. Correct the clock before the first start, or pass the ' +
    'highest token issued as --bump-revision.',
};

type Reached = Parameters<typeof revisionFloor>[0];

/** A restore to an earlier point starts no lower than a restore of the `highest` point would. */
function floorOf(state: Reached, nowMs: number, highest: Reached | undefined): RevisionFloor {
  const [own, other] = [revisionFloor(state, nowMs), revisionFloor(highest ?? state, nowMs)];
  return other.revision > own.revision ? other : own;
}

/** Makes the first leader of a restored or recovered cluster commit the revision floor. */
export function restoredStart(index: Index, log: Logger, highest?: Reached): RestoredStart {
  return {
    index,
    commands(state, wallMs) {
      const { revision, basis } = floorOf(state, wallMs, highest);
      log.info(`First start after a restore: raising the revision to ${revision}.`);
      if (WARNINGS[basis] !== undefined) log.warn(WARNINGS[basis]);
      // A restore compacts the history, so that watchers learn that they missed events. Watchers of
      // a cluster restored earlier resume from revisions up to the floor.
      const isCompacted = state.compactedRevision(ETCD) === state.revision;
      const compaction = isCompacted ? [encodeMemberCompact(revision)] : [];
      return [encodeAdvanceRevision(revision), ...compaction];
    },
  };
}

/** What `snapshot restore` and `recover` print about revisions. */
export function describeFloor(
  made: { readonly revisionBefore: Revision; readonly revision: Revision; readonly wall?: number },
  nowMs: number,
  highest?: Reached,
): string[] {
  const { revision, basis } = floorOf(
    { revision: made.revision, wall: made.wall ?? 0 },
    nowMs,
    highest,
  );
  const rate = FLOOR_REVISIONS_PER_SECOND.toLocaleString('en-US');
  const warnings = [
    WARNINGS[basis],
    revision < REVISION_PRINTABLE_MAX
      ? undefined
      : 'Lua scripts print tokens of 15 digits rounded.',
  ];
  return [
    `  The first start raises the revision from ${made.revisionBefore} to about ${revision}.`,
    '  The new revision comes from the clock. No revision or fencing token is issued twice if',
    '  the clocks are right, clusters restored earlier have stopped, and none of them was bumped',
    `  or averaged over ${rate} writes a second. Otherwise use --bump-revision.`,
    ...warnings.filter((text) => text !== undefined).map((text) => `  Warning: ${text}`),
  ];
}
