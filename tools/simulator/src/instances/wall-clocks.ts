import type { SimNode } from '../node.ts';
import type { Stage } from './stage.ts';

/** A member extrapolates the others' clocks for some seconds, at its own rate. */
const DRIFT_MS = 4000;

/** The members' wall clocks. One that has jumped is wrong. The right ones differ by seconds. */
export class WallClocks {
  readonly #stage: Stage;
  /** Half of the voters or more have had a wrong clock, so nobody could know the time. */
  wereMisleading = false;
  #haveDrifted = false;

  constructor(stage: Stage) {
    this.#stage = stage;
    stage.oracle.history.listeners.push({ entry: () => this.#look() });
  }

  get isAnyWrong(): boolean {
    return this.#right.length < this.#stage.nodes.length;
  }

  get earliestMs(): number {
    const awake = this.#right.filter(({ retired }) => !retired);
    const nodes = awake.length > 0 ? awake : this.#stage.nodes;
    return Math.floor(Math.min(...nodes.map(({ clock }) => clock.wallMs() - clock.jumpedMs)));
  }

  /** No right member can believe that it is later. */
  get latestMs(): number {
    this.#look();
    const times = this.#stage.nodes.map(({ clock }) => clock.wallMs() - clock.jumpedMs);
    return Math.max(...times) + (this.#haveDrifted ? DRIFT_MS : 2);
  }

  /** A minority stays wrong. Every other clock is set to the latest of the right times. */
  heal(): void {
    const time = this.latestMs;
    for (const { clock } of this.#stage.nodes) {
      clock.setRate(1);
      if (this.wereMisleading || clock.jumpedMs === 0) clock.setWall(time);
    }
  }

  get #right(): SimNode[] {
    return this.#stage.nodes.filter(({ clock }) => clock.jumpedMs === 0);
  }

  #look(): void {
    const { nodes, oracle } = this.#stage;
    const wrong = nodes.length - this.#right.length;
    this.wereMisleading ||= 2 * wrong >= oracle.configurations.current.voters.length;
    this.#haveDrifted ||= nodes.some(({ clock }) => clock.rate !== 1 || clock.awakeSinceUs > 0);
  }
}
