import { performance } from 'node:perf_hooks';
import type { ClusterTimeMs } from '@lockstep/model';
import { caughtUp, type Replica } from '@lockstep/replica';

/** Cluster time stops without a quorum, and so does the estimate after this long. */
const EXTRAPOLATED_MS_MAX = 1500;

/** An estimate of the present cluster time, for countdowns between two log entries. */
export class ClusterTime {
  readonly #replica: Replica;
  #readMs: ClusterTimeMs = 0;
  #readAt = 0;
  #reading: Promise<void> | undefined;

  constructor(replica: Replica) {
    this.#replica = replica;
  }

  get now(): ClusterTimeMs {
    const elapsedMs = Math.min(performance.now() - this.#readAt, EXTRAPOLATED_MS_MAX);
    return Math.max(this.#replica.state.time, this.#readMs && this.#readMs + elapsedMs);
  }

  /** Asks the leader with a read index. Resolves when that has succeeded or failed. */
  refresh(): Promise<void> {
    this.#reading ??= caughtUp(this.#replica)
      .then((clusterMs) => {
        this.#readMs = clusterMs;
        this.#readAt = performance.now();
      })
      .catch(() => {})
      .finally(() => {
        this.#reading = undefined;
      });
    return this.#reading;
  }
}
