// The times that the API reports of holders and waiters.
//
// A lease's remaining time says nothing about its holder: it also rises when an election gives
// clients time to reconnect, or when a member corrects its estimate of cluster time. So only a
// renewal that this member applied during the hold is reported.
import type { ByteString, ClusterTimeMs } from '@lockstep/model';
import type { LockParty } from '@lockstep/replica';
import { lastRenewalOf } from '@lockstep/state-machine';
import type { LockMonitor } from './lock-monitor.ts';
import type { LockSource } from './lock-source.ts';

/** The holder with its last renewal. On a bridge, the holder's own protocol knows that. */
export function withRenewal(
  monitor: LockMonitor,
  source: LockSource,
  key: ByteString,
  holder: LockParty,
  now: ClusterTimeMs,
): LockParty {
  const lease = holder.leaseHandle && monitor.replica.state.lease(holder.leaseHandle);
  // A Redis lock can have both a lease and a deadline. The one that ends first counts.
  if (lease && lease.ttlMs > 0 && lease.deadline - now <= (holder.leaseMsLeft ?? 0)) {
    const renewedAt = lastRenewalOf(lease);
    const isSeen = renewedAt > Math.max(monitor.followedSince, now - (holder.ageMs ?? now));
    return isSeen ? { ...holder, renewedMsAgo: Math.max(0, now - renewedAt) } : holder;
  }
  const [own, ownKey] = monitor.places.unbridged(source, key);
  const [{ renewedMsAgo, leaseTtlMs } = holder] =
    own === source ? [] : own.inspector.holders(ownKey, now);
  return { ...holder, renewedMsAgo, leaseTtlMs };
}

/** Cluster time stalls without a leader. Users get ages by the wall clock, as in the history. */
export function byWallClock(monitor: LockMonitor, party: LockParty, now: ClusterTimeMs): LockParty {
  const span = (ms?: number): number | undefined =>
    ms && monitor.recorder.wallTimes.spanOf(now, ms);
  return { ...party, ageMs: span(party.ageMs), renewedMsAgo: span(party.renewedMsAgo) };
}
