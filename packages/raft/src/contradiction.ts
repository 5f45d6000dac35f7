import type { Index } from '@lockstep/model';
import type { AppendRequest, Contradiction, HeartbeatRequest } from './contract.ts';
import type { Core } from './core.ts';
import type { RaftLog } from './log.ts';

/**
 * Raft assumes that a member's disk never goes back in time. These checks notice from the current
 * leader's messages that the assumption was broken, here or at the members that elected the leader.
 */
export function findContradiction(
  core: Core,
  message: AppendRequest | HeartbeatRequest,
): Contradiction | undefined {
  const leader = message.from;
  if (message.kind === 'append') {
    const index = firstDifference(core.log, message);
    return index === undefined ? undefined : { kind: 'diverged', leader, index };
  }
  // A heartbeat's commit index is at most what this member acknowledged in this term.
  const acknowledgedMax = core.term > core.termAtStart ? core.promisedIndex : core.log.lastIndex;
  if (message.commit <= acknowledgedMax) return undefined;
  return { kind: 'forgotten', leader, index: message.commit };
}

/** A leader holds every committed entry (Raft §5.4), so their terms must be equal. */
function firstDifference(log: RaftLog, message: AppendRequest): Index | undefined {
  const { prevIndex, prevTerm, entries } = message;
  if (prevIndex > log.commit) return undefined;
  if (differs(log, prevIndex, prevTerm)) return prevIndex;
  for (const { index, term } of entries) {
    if (index > log.commit) break;
    if (differs(log, index, term)) return index;
  }
  return undefined;
}

/** The term of a compacted entry is unknown, but no higher than that of any later entry. */
function differs(log: RaftLog, index: Index, term: number): boolean {
  const own = log.term(index);
  if (own !== undefined) return own !== term;
  return term > (log.term(log.firstIndex - 1) ?? term);
}
