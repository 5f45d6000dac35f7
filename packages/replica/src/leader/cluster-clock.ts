import type { ClusterTimeMs } from '@lockstep/model';

/**
 * The leader's cluster time. It starts at the timestamp of the last log entry and follows the
 * monotonic clock, but only with a live quorum and by at most one heartbeat interval per iteration.
 * It may therefore run late, but never early.
 */
export class ClusterClock {
  readonly #stepMsMax: number;
  #nowMs = 0;
  #lastMonotonicMs = 0;

  constructor(stepMsMax: number) {
    this.#stepMsMax = stepMsMax;
  }

  /** Called when this member wins a term. */
  begin(baseMs: ClusterTimeMs, monotonicMs: number): void {
    this.#nowMs = baseMs;
    this.#lastMonotonicMs = monotonicMs;
  }

  /** `running`: this member leads and a majority has heard it recently. */
  advance(monotonicMs: number, running: boolean): void {
    const elapsedMs = monotonicMs - this.#lastMonotonicMs;
    this.#lastMonotonicMs = monotonicMs;
    if (running) this.#nowMs += Math.min(Math.max(0, elapsedMs), this.#stepMsMax);
  }

  /** What `now` becomes if an iteration with a live quorum begins at this time. */
  at(monotonicMs: number): ClusterTimeMs {
    return Math.floor(this.#nowMs + Math.min(monotonicMs - this.#lastMonotonicMs, this.#stepMsMax));
  }

  /** Whole milliseconds, never decreasing within a term. */
  get now(): ClusterTimeMs {
    return Math.floor(this.#nowMs);
  }
}
