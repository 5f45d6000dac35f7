import { Distribution } from './distribution.ts';

/** A member's view of the cluster at one moment. */
export interface ClusterView {
  readonly hasLeader: boolean;
  readonly leads: boolean;
  /** The member is in contact with a majority and can serve requests. */
  readonly inService: boolean;
}

/** How often and for how long this member had no leader, or was out of service, since its start. */
export class Availability {
  /** How often the member began to look for a leader. */
  lookingCount = 0;
  /** Milliseconds until a leader was found, and until the member was in service again. */
  readonly elections = new Distribution();
  readonly outages = new Distribution();
  /** The outages that ended with this member as leader. */
  readonly leaderOutages = new Distribution();
  /** Monotonic time at which this member became leader. */
  leadsSinceMs: number | undefined;
  #leaderlessSinceMs: number | undefined;
  #outSinceMs: number | undefined;

  /** How long this member has been out of service; 0 while it serves. */
  outageMs(nowMs: number): number {
    return nowMs - (this.#outSinceMs ?? nowMs);
  }

  look({ hasLeader, leads, inService }: ClusterView, nowMs: number): void {
    if (!hasLeader && this.#leaderlessSinceMs === undefined) {
      this.lookingCount++;
      this.#leaderlessSinceMs = nowMs;
    } else if (hasLeader && this.#leaderlessSinceMs !== undefined) {
      this.elections.add(Math.round(nowMs - this.#leaderlessSinceMs));
      this.#leaderlessSinceMs = undefined;
    }
    if (!inService) this.#outSinceMs ??= nowMs;
    else if (this.#outSinceMs !== undefined) {
      const outMs = Math.round(nowMs - this.#outSinceMs);
      this.outages.add(outMs);
      if (leads) this.leaderOutages.add(outMs);
      this.#outSinceMs = undefined;
    }
    this.leadsSinceMs = leads ? (this.leadsSinceMs ?? nowMs) : undefined;
  }
}
