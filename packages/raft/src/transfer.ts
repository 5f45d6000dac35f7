import { type MemberId, NO_MEMBER, probe } from '@lockstep/model';
import type { Core } from './core.ts';
import type { Leadership } from './leadership.ts';

/** Election timeouts for which a leader that is no longer a voter tries to transfer leadership. */
const LEAVING_TIMEOUTS = 3;

/**
 * Leadership transfer (thesis §3.10): proposals stop, the target catches up, then it is told to
 * campaign at once, past pre-vote and stickiness. Given up after one election timeout.
 */
export function beginTransfer(core: Core, leadership: Leadership, target: MemberId): void {
  if (target === core.id || !core.membership.isVoter(target)) return;
  if (leadership.transferTarget === target) return;
  leadership.transferTarget = target;
  leadership.transferTicks = 0;
  // The target may lack entries that were deferred.
  if (leadership.deferring) leadership.appendsDue = true;
  continueTransfer(core, leadership, target);
}

/**
 * Called on each response. Sends `timeout-now` once the target has the whole log, and again while
 * it still follows, since the message may be lost.
 */
export function continueTransfer(core: Core, leadership: Leadership, heard: MemberId): void {
  if (leadership.of(heard)?.match !== core.log.lastIndex) {
    // The target must have every entry, or the others would refuse their votes.
    return;
  }
  if (leadership.leaving && leadership.transferTarget === NO_MEMBER) {
    probe('leader that is no voter hands over');
    // Any voter with the whole log will do.
    beginTransfer(core, leadership, heard);
    return;
  }
  if (heard !== leadership.transferTarget) return;
  core.outbox.send({ kind: 'timeout-now', from: core.id, to: heard, term: core.term });
}

/** False when this leader has been trying to leave for too long and must step down. */
export function tickTransfer(core: Core, leadership: Leadership): boolean {
  const { electionTicks } = core.config;
  if (leadership.leaving && ++leadership.leavingTicks >= LEAVING_TIMEOUTS * electionTicks) {
    return false;
  }
  if (leadership.transferTarget === NO_MEMBER) return true;
  if (++leadership.transferTicks >= electionTicks) {
    probe('leadership transfer given up');
    leadership.transferTarget = NO_MEMBER;
  }
  return true;
}

/** Asks the leader, if there is one, to transfer leadership to `target`. */
export function forwardTransfer(core: Core, target: MemberId): void {
  const { id, leader, term } = core;
  if (leader === NO_MEMBER) return;
  core.outbox.send({ kind: 'transfer', from: id, to: leader, term, target });
}
