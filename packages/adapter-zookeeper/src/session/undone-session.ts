import { equalBytes, LeaseKind, type Revision } from '@lockstep/model';
import type { StateReader } from '@lockstep/state-machine';
import { isInherited, undoneUntil } from '@lockstep/state-machine';
import type { ConnectRequest } from '../requests/records.ts';
import { sessionPassword } from '../state/session-password.ts';

const ZXIDS_PER_EPOCH = 2 ** 32;

/**
 * Whether the request resumes a session that has seen a zxid that a restore or recovery undid. Only
 * an expiry makes its client give up the locks and cached values that it has from that time.
 */
export function hasSeenUndone(
  state: StateReader,
  { sessionId, password, lastZxidSeen }: ConnectRequest,
): boolean {
  const lease = state.leaseById(LeaseKind.ZooKeeper, sessionId);
  if (lease === undefined || !equalBytes(lease.payload, password)) return false;
  // A client may carry its last zxid over into a new session.
  if (!isInherited(state, lease.handle)) return false;
  // After an election, ZooKeeper reports the first zxid of the new epoch, but never logs it.
  const isElection =
    lastZxidSeen % ZXIDS_PER_EPOCH === 0 && equalBytes(password, sessionPassword(sessionId));
  const isUndone = (zxid: Revision): boolean => undoneUntil(state, zxid) !== undefined;
  if (!isElection && isUndone(lastZxidSeen)) return true;
  // A recovery keeps an uncommitted create. Its czxid may be the token of an undone holder too.
  return [...state.eachLeaseKey(lease.handle)].some(({ keyspace, key }) =>
    isUndone(state.get(keyspace, key)!.createRevision),
  );
}
