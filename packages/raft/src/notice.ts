import { type Index, probe } from '@lockstep/model';
import type { DurableNotice } from './contract.ts';
import type { Core } from './core.ts';
import type { Leadership } from './leadership.ts';
import type { Progress } from './progress.ts';

/**
 * Commits at a follower (docs/decisions/0023-follower-commits.md). A durable notice is the leader's
 * own acknowledgement. If the leader and the follower are a quorum, the follower counts the two and
 * commits a round trip before it would hear the commit index.
 */

/**
 * Sends a notice if a client of that member may wait for an entry that this leader's disk has. The
 * notice replaces the commit index for its entries.
 */
export function sendNotice(core: Core, leadership: Leadership, peer: Progress): void {
  const { id, term, config, log } = core;
  if (config.takesNotices === undefined) return;
  const index = Math.min(leadership.of(id)?.match ?? 0, peer.next - 1);
  if (index <= log.commit || index <= peer.commitSent) return;
  if (peer.commitSent >= peer.awaited && config.isIdle?.(peer.id) === true) return;
  // The follower's view of the voters may be stale, so the leader's must be final.
  if (!leadership.isSettled(log.applied)) return;
  if (!leadership.isQuorumWith(peer.id) || !config.takesNotices(peer.id)) return;
  peer.commitSent = index;
  leadership.noticed = Math.max(leadership.noticed, index);
  core.outbox.send({ kind: 'durable', from: id, to: peer.id, term, index });
}

/** Nothing above this index is committed on any member in this term. Reads must cover it. */
export function commitBound(core: Core, leadership: Leadership): Index {
  return Math.max(core.log.commit, leadership.noticed);
}

export function handleNotice(core: Core, notice: DurableNotice): void {
  // A damaged log may lack entries that the leader has counted.
  if (!core.mayVote) return;
  core.leaderDurable = Math.max(core.leaderDurable, notice.index);
  commitNoticed(core);
}

/** Commits what both disks have. An entry of this term proves that the logs match up to it. */
export function commitNoticed(core: Core): void {
  const { log } = core;
  const index = Math.min(core.leaderDurable, log.stableIndex);
  if (index <= log.commit || log.term(index) !== core.term) return;
  probe('follower commits on a notice');
  log.commitTo(index);
  core.tracer?.event('Commit');
}
