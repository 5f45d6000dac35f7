import type { ClusterTimeMs, WallTimeMs } from '@lockstep/model';

const STEP_MS = 100;
const STEPS_MAX = 256;
/** On a busy leader, the two clocks drift apart by less than this. */
const STALL_MS_MIN = 1000;

/** The duration to show: the one in cluster time, unless that leaves out a stall. */
export const durationOf = (clusterMs: number, wallMs: number): number =>
  wallMs - clusterMs < STALL_MS_MIN ? clusterMs : wallMs;

/** Converts past cluster times. Cluster time stalls without a leader, so the offset has steps. */
export class WallTimes {
  /** When the last stall ended. */
  steadySince: WallTimeMs = 0;
  readonly #steps: { readonly from: ClusterTimeMs; readonly offset: number }[] = [];
  #offset = 0;

  note(time: ClusterTimeMs, wall: WallTimeMs): void {
    if (Math.abs(wall - time - this.#offset) < STEP_MS) return;
    if (this.#steps.length > 0 && wall - time - this.#offset >= STALL_MS_MIN)
      this.steadySince = wall;
    this.#offset = wall - time;
    if (this.#steps.push({ from: time, offset: this.#offset }) > STEPS_MAX) this.#steps.shift();
  }

  of(time: ClusterTimeMs): WallTimeMs {
    return Math.round(time + this.#offsetAt(time));
  }

  /** How long the last `ms` of cluster time took by the wall clock. */
  spanOf(now: ClusterTimeMs, ms: number): number {
    return durationOf(ms, ms + this.#offset - this.#offsetAt(now - ms));
  }

  /** The first entry after a stall may have the time of the last one before it. */
  #offsetAt(time: ClusterTimeMs): number {
    let at = this.#steps.length - 1;
    while (at > 0 && this.#steps[at]!.from >= time) at--;
    return this.#steps[at]?.offset ?? 0;
  }
}
