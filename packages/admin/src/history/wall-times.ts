import type { ClusterTimeMs, WallTimeMs } from '@lockstep/model';

const STEP_MS = 100;
const STEPS_MAX = 256;

/** Converts past cluster times. Cluster time stalls without a leader, so the offset has steps. */
export class WallTimes {
  readonly #steps: { readonly from: ClusterTimeMs; readonly offset: number }[] = [];
  #offset = 0;

  note(time: ClusterTimeMs, wall: WallTimeMs): void {
    if (Math.abs(wall - time - this.#offset) < STEP_MS) return;
    this.#offset = wall - time;
    if (this.#steps.push({ from: time, offset: this.#offset }) > STEPS_MAX) this.#steps.shift();
  }

  /** The first entry after a stall may have the time of the last one before it. */
  of(time: ClusterTimeMs): WallTimeMs {
    const step = this.#steps.findLast(({ from }) => from < time) ?? this.#steps[0];
    return Math.round(time + (step?.offset ?? 0));
  }
}
