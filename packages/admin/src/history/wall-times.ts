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

  of(time: ClusterTimeMs): WallTimeMs {
    return Math.round(time + this.#offsetAt(time));
  }

  /** How long the last `ms` of cluster time took by the wall clock. */
  spanOf(now: ClusterTimeMs, ms: number): number {
    return Math.max(0, ms + (this.#offset - this.#offsetAt(now - ms)));
  }

  /** When the last stall ended. */
  get steadySince(): WallTimeMs {
    return this.#steps.length < 2 ? 0 : this.#steps.at(-1)!.from + this.#offset;
  }

  /** The first entry after a stall may have the time of the last one before it. */
  #offsetAt(time: ClusterTimeMs): number {
    return (this.#steps.findLast(({ from }) => from < time) ?? this.#steps[0])?.offset ?? 0;
  }
}
