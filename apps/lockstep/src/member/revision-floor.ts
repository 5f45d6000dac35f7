import { ETCD, encodeMemberCompact, sharePasswordHashes } from '@lockstep/adapter-etcd';
import { type Index, LockstepError, type Revision } from '@lockstep/model';
import type { RestoredStart } from '@lockstep/replica';
import {
  encodeAdvanceRevision,
  FLOOR_REVISIONS_PER_SECOND,
  REVISION_PRINTABLE_MAX,
  type RevisionFloor,
  revisionFloor,
} from '@lockstep/state-machine';
import type { Logger } from 'pino';
import { nodeClock } from './node-ports.ts';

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

const CLOCK_BEHIND =
  "The members' clocks disagree with the clock of the restore, so its floor applies. If that " +
  'clock was ahead, pass the highest token issued as --bump-revision to the next restore.';

/** Revisions are exact below 2^53. A floor adds less than 10^14, which leaves 4 × 10^13 tokens. */
const RESTORED_REVISION_MAX = 2 ** 53 - 2 ** 47;

type Reached = Parameters<typeof revisionFloor>[0];

/** A restore to an earlier point starts no lower than a restore of the `highest` point would. */
function floorOf(state: Reached, nowMs: number, highest: Reached | undefined): RevisionFloor {
  const reached = Math.max(state.revision, highest?.revision ?? 0);
  if (!Number.isInteger(reached) || reached > RESTORED_REVISION_MAX) {
    throw new LockstepError('REVISION_TOO_HIGH', reached, RESTORED_REVISION_MAX);
  }
  const [own, other] = [revisionFloor(state, nowMs), revisionFloor(highest ?? state, nowMs)];
  return other.revision > own.revision ? other : own;
}

/** The floor of a cluster that starts now, without data. */
export const clockFloor = (): RevisionFloor =>
  revisionFloor({ revision: 1, wall: 0 }, nodeClock.wallMs());

/** Makes the first leader commit the revision floor. `index` is 0 for a cluster without data. */
export function restoredStart(
  index: Index,
  log: Logger,
  highest?: Reached,
  planned: Revision = 0,
): RestoredStart {
  return {
    index,
    commands(state, wallMs) {
      const { revision: byClock, basis } = floorOf(state, wallMs, highest);
      const revision = Math.max(byClock, planned);
      if (index === 0) return [encodeAdvanceRevision(revision)];
      log.info(`First start after a restore: raising the revision to ${revision}.`);
      const warning = planned > byClock ? CLOCK_BEHIND : WARNINGS[basis];
      if (warning !== undefined) log.warn(warning);
      // A restore compacts the history, so that watchers learn that they missed events. Watchers of
      // a cluster restored earlier resume from revisions up to the floor.
      const isCompacted = state.compactedRevision(ETCD) === state.revision;
      const compaction = isCompacted ? [encodeMemberCompact(revision)] : [];
      return [encodeAdvanceRevision(revision), ...compaction, ...sharePasswordHashes(state)];
    },
  };
}

/** The floor for a state that a restore or recovery has made. Throws if there is no safe one. */
export function plannedFloor(
  { revision, wall = 0 }: { readonly revision: Revision; readonly wall?: number },
  nowMs: number,
  bump: number,
  highest: Reached | undefined,
): RevisionFloor {
  const floor = floorOf({ revision, wall }, nowMs, highest);
  if (floor.basis !== 'wrong-clock' || bump > 0) return floor;
  const [now, newest] = [nowMs, Math.max(wall, highest?.wall ?? 0)].map((ms) =>
    new Date(ms).toJSON(),
  );
  const why =
    now! <= newest! ? `not after the newest data (${newest})` : 'not between May 2025 and 2056';
  throw new Error(
    `the clock (${now}) is ${why}, so fencing tokens could repeat; correct the clock, or pass ` +
      'the highest token issued as --bump-revision',
  );
}

/** The floor protects only resources that check tokens, so both commands also print this. */
export const OLD_HOLDERS: readonly string[] = [
  'If locks were granted after this state, they are free again, and their holders do not know it.',
  'Before the start, stop those clients or wait for the longest TTL or session timeout.',
];

/** What `snapshot restore` and `recover` print about revisions. */
export function describeFloor(before: Revision, { revision, basis }: RevisionFloor): string[] {
  // `toLocaleString` would first load the locale data, while the clients of a move wait.
  const rate = `${FLOOR_REVISIONS_PER_SECOND}`.replace(/\B(?=(\d{3})+$)/g, ',');
  const warnings = [
    WARNINGS[basis],
    revision < REVISION_PRINTABLE_MAX
      ? undefined
      : 'Lua scripts print tokens of 15 digits rounded.',
  ];
  return [
    `  The first start raises the revision from ${before} to about ${revision}.`,
    '  The new revision comes from the clock. No new revision or token repeats an old one if',
    '  the clocks are right, clusters restored earlier have stopped, and none of them was bumped',
    `  or averaged over ${rate} writes a second. Otherwise use --bump-revision.`,
    ...warnings.filter((text) => text !== undefined).map((text) => `  Warning: ${text}`),
  ];
}
