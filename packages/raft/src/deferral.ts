import { type Index, type MemberId, NO_MEMBER, probe } from '@lockstep/model';
import type { Core } from './core.ts';
import type { Leadership } from './leadership.ts';
import type { Progress } from './progress.ts';

/**
 * Deferred replication (docs/internals/replication.md). Entries and read rounds go at once to a
 * quorum and to members where a client waits. Other voters get them, and the commit index, in one
 * batch at `sendDeferred`. To Raft this is only a slow network: commit and read rules are
 * unchanged.
 */

/** A follower that lacks so many entries is catching up, and must not wait. */
const DEFERRED_ENTRIES_MAX = 64;

/**
 * Sets every peer's `inQuorum` and `mayWait` for this `Ready`. Prefers members that get the entries
 * anyway, then those that have been sent the most.
 */
export function chooseQuorum(core: Core, leadership: Leadership): void {
  const { peers } = leadership;
  const defers = mayDefer(core, leadership);
  for (const peer of peers) {
    peer.inQuorum = !defers;
    peer.mayWait = defers && mayWait(core, peer);
  }
  if (!defers) return;
  for (let missing = core.membership.voters.size >> 1; missing > 0; missing--) {
    let best: Progress | undefined;
    for (const peer of peers) {
      if (isCandidate(core, peer) && (best === undefined || isBetter(peer, best))) best = peer;
    }
    if (best === undefined) {
      probe('no quorum of fast followers');
      for (const peer of peers) peer.inQuorum = true;
      return;
    }
    best.inQuorum = true;
  }
}

/**
 * Nothing is deferred during a change of leader or members. A removed member must learn that its
 * removal is committed before the leader applies it and stops sending.
 */
function mayDefer({ config, log, membership }: Core, leadership: Leadership): boolean {
  if (config.isIdle === undefined || leadership.releasing) return false;
  if (leadership.leaving || leadership.transferTarget !== NO_MEMBER) return false;
  return leadership.isSettled(log.applied) && membership.configuration.votersOutgoing.length === 0;
}

function mayWait({ config, log, membership }: Core, peer: Progress): boolean {
  if (peer.state !== 'replicate' || peer.checkDue || peer.commitSent < peer.awaited) return false;
  if (log.lastIndex - peer.next >= DEFERRED_ENTRIES_MAX) return false;
  return membership.isVoter(peer.id) && config.isIdle?.(peer.id) === true;
}

function isCandidate(core: Core, peer: Progress): boolean {
  if (peer.inQuorum || peer.slow || peer.state !== 'replicate' || peer.paused) return false;
  return core.membership.isVoter(peer.id);
}

function isBetter(peer: Progress, other: Progress): boolean {
  return peer.mayWait === other.mayWait ? peer.next > other.next : other.mayWait;
}

/** A client of that member waits until `index` is applied there. */
export function expedite(leadership: Leadership, id: MemberId, index: Index): void {
  const peer = leadership.of(id);
  if (peer === undefined || index <= peer.awaited) return;
  peer.awaited = index;
  if (peer.commitSent < index) leadership.appendsDue = true;
}

/** Records a deferral. What was sent so far must be answered by the next `releaseDeferred`. */
export function noteDeferred(leadership: Leadership): void {
  if (leadership.deferring) return;
  leadership.deferring = true;
  for (const peer of leadership.peers) {
    peer.indexDue = peer.next - 1;
    peer.roundDue = peer.roundSent;
  }
}

/** Makes the next `Ready` send everything. A member that answered late leaves the chosen quorum. */
export function releaseDeferred(leadership: Leadership): void {
  if (!leadership.deferring) return;
  leadership.deferring = false;
  leadership.releasing = true;
  leadership.appendsDue = true;
  for (const peer of leadership.peers) {
    if (peer.match >= peer.indexDue && peer.roundConfirmed >= peer.roundDue) continue;
    probe('slow follower leaves the chosen quorum');
    peer.slow = true;
  }
}

/** The followers that decided the last commit must prove that no other is faster. */
export function distrustQuorum(core: Core, leadership: Leadership): void {
  probe('chosen quorum is slow');
  for (const peer of leadership.peers) peer.slow ||= peer.match >= core.log.commit;
}
