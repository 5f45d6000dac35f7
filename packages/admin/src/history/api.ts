import type { ClientIdentity, ClusterEvent, LockId, MissingMember } from '../api.ts';

/** How a hold ended. `unknown`: it ended during a gap, or its key stopped being this lock. */
export interface HoldEnd {
  readonly kind: 'released' | 'expired' | 'session-closed' | 'forced' | 'undone' | 'unknown';
  readonly at: number;
  readonly revision?: number;
  /** For `expired`. */
  readonly lastRenewedAt?: number;
  /** These three are as in `LockEvent`. */
  readonly cause?: string;
  readonly by?: string;
  readonly reason?: string;
}

/** One hold of a lock. Times are milliseconds since 1970. */
export interface Hold extends LockId {
  /** For a tenant: the name without its database or chroot. */
  readonly ownName?: string;
  readonly tenant?: string;
  readonly holder: string;
  /** The key's value may be a secret, so `holder` is a digest of it. Each member has its own. */
  readonly isDigest?: true;
  /** What the recipe stored to name its holder. */
  readonly identifier?: string;
  readonly client?: ClientIdentity;
  readonly token: number;
  /** Absent if the holder did not queue, or if that is not known. */
  readonly queuedAt?: number;
  /** Absent if the hold began during a gap. */
  readonly grantedAt?: number;
  readonly grantRevision?: number;
  /** Absent while the lock is held. */
  readonly end?: HoldEnd;
}

/** An election, a loss of quorum or an operator's change, as one member saw it. */
export interface TimelineEvent extends Omit<ClusterEvent, 'sequence'> {
  readonly member: string;
}

/** A time for which records may be missing from the answer. */
export interface HistoryGap {
  readonly from: number;
  readonly until: number;
  /** A sentence. */
  readonly reason: string;
}

/**
 * `GET /api/history?name=&prefix=&protocol=&at=&since=&until=&token=&holder=&lost=1&limit=`: the
 * newest `limit` holds that match, oldest first, with the events and gaps of the same time.
 */
export interface History {
  /** The time of the answer. */
  readonly at: number;
  /** Pass it as `after` to get only the holds that begin or end later. */
  readonly revision?: number;
  readonly holds: readonly Hold[];
  readonly events: readonly TimelineEvent[];
  readonly gaps: readonly HistoryGap[];
  /** Older holds match too. */
  readonly more: boolean;
  /** With `more`: pass it as `before` for the next older holds. */
  readonly next?: string;
  readonly missing: readonly MissingMember[];
}
