import type { LockEnding } from '@lockstep/replica';

/** Upper bounds in ms, from a millisecond to an hour. */
export const BUCKETS_MS: readonly number[] = [
  1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1000, 2500, 5000, 10_000, 30_000, 60_000, 300_000, 900_000,
  3_600_000,
];

/** A histogram that costs a few comparisons per value. prom-client's hashes its labels. */
export class Durations {
  /** Per bucket, not cumulative. The last has no upper bound. */
  readonly counts = new Float64Array(BUCKETS_MS.length + 1);
  sumMs = 0;

  add(ms: number): void {
    let bucket = 0;
    while (bucket < BUCKETS_MS.length && ms > BUCKETS_MS[bucket]!) bucket++;
    this.counts[bucket]!++;
    this.sumMs += ms;
  }
}

/** What happened to one protocol's locks since this member started. */
export class LockStatistics {
  readonly waits = new Durations();
  readonly holds = new Durations();
  grants = 0;
  expiries = 0;
  forcedReleases = 0;
  fencedWrites = 0;

  granted(waitedMs: number | undefined): void {
    this.grants++;
    if (waitedMs !== undefined) this.waits.add(waitedMs);
  }

  ended({ kind, cause }: LockEnding, heldMs: number | undefined): void {
    if (kind === 'expired') this.expiries++;
    else if (cause === 'unlock') this.forcedReleases++;
    if (heldMs !== undefined) this.holds.add(heldMs);
  }
}
