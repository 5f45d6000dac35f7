// What a member's backup target says about the clusters that ran before this one.
import type { Alarm } from '@lockstep/admin/api';
import { Archive, MEMBERS_PREFIX, type Point, parsePieceName, type Target } from '@lockstep/backup';
import type { Revision } from '@lockstep/model';
import type { StateView } from '@lockstep/state-machine';
import { RESTORE_OR_BOOTSTRAP } from './bootstrap-gate.ts';
import { hex64 } from './initial-cluster.ts';
import { nodeClock } from './node-ports.ts';

const INTERVAL_MS = 600_000;

/** Of any cluster, because a restore or an edited setting changes the cluster's id. */
export async function highestArchived(target: Target): Promise<Point | undefined> {
  if (!(await target.list('')).some(({ name }) => parsePieceName(name))) return undefined;
  const archive = await Archive.open(target);
  return (await archive.confirmHighest()).highest ?? archive.highest;
}

/**
 * A share that was not mounted at the first start looked empty, and older versions did not look.
 * The returned check finds a cluster with the same settings but other disks, and higher tokens.
 */
export function checkForReset(target: Target): (state: StateView) => Alarm[] {
  const reached = new Map<string, Revision>();
  let dueMs = 0;
  const look = async (state: StateView): Promise<void> => {
    const own = [...state.members(), ...state.removedMembers()].map((one) => one.dataDirectory);
    const files = await target.list(MEMBERS_PREFIX + hex64(state.clusterId));
    const pairs = files.map(({ name }) => name.slice(MEMBERS_PREFIX.length).split('_'));
    for (const [timeline, directory] of pairs)
      if (own.includes(directory!)) reached.set(timeline!, 0);
    for (const [timeline = ''] of pairs) {
      if (reached.has(timeline)) continue;
      const revisions = (await target.list(`${timeline}/`)).map(
        ({ name }) => parsePieceName(name)?.revision ?? 0,
      );
      reached.set(
        timeline,
        revisions.reduce((a, b) => Math.max(a, b), 0),
      );
    }
  };
  return (state) => {
    if (nodeClock.monotonicMs() >= dueMs) {
      dueMs = nodeClock.monotonicMs() + INTERVAL_MS;
      // The archiver raises the alarm for a target that fails.
      look(state).catch(() => {});
    }
    const highest = Math.max(0, ...reached.values());
    if (highest <= state.revision) return [];
    const reason =
      'This cluster started empty, and its fencing tokens repeat: the backup holds an earlier ' +
      `cluster with the same settings, at revision ${highest}.`;
    const remedy = `Stop all members and move their data away. Then ${RESTORE_OR_BOOTSTRAP}.`;
    const command = 'lockstep backup status';
    return [{ id: 'backup-ahead', level: 'error', reason, remedy, command }];
  };
}
