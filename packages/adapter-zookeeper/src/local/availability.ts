import { Distribution } from './distribution.ts';

/** What a member knows of its place among the others at one moment. */
export interface Standing {
  readonly hasLeader: boolean;
  readonly leads: boolean;
  /** A majority answers through this member. */
  readonly inService: boolean;
}

/** How often and how long this member was without a leader, or out of service, since it opened. */
export class Availability {
  /** Times that it began to look for a leader. */
  lookingCount = 0;
  /** Milliseconds until one was found, and until it was in service again. */
  readonly elections = new Distribution();
  readonly outages = new Distribution();
  /** Those of the outages behind which it led itself. */
  readonly leaderOutages = new Distribution();
  /** Monotonic time since which it leads. */
  leadsSinceMs: number | undefined;
  #leaderlessSinceMs: number | undefined;
  #outSinceMs: number | undefined;

  look({ hasLeader, leads, inService }: Standing, nowMs: number): void {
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
