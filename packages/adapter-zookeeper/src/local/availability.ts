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
  #wasInService = true;

  /** `outageMs` is the duration of the latest loss of quorum. */
  look({ hasLeader, leads, inService }: ClusterView, nowMs: number, outageMs: number): void {
    if (!hasLeader && this.#leaderlessSinceMs === undefined) {
      this.lookingCount++;
      this.#leaderlessSinceMs = nowMs;
    } else if (hasLeader && this.#leaderlessSinceMs !== undefined) {
      this.elections.add(Math.round(nowMs - this.#leaderlessSinceMs));
      this.#leaderlessSinceMs = undefined;
    }
    if (inService && !this.#wasInService) {
      this.outages.add(Math.round(outageMs));
      if (leads) this.leaderOutages.add(Math.round(outageMs));
    }
    this.#wasInService = inService;
    this.leadsSinceMs = leads ? (this.leadsSinceMs ?? nowMs) : undefined;
  }
}
