import { type Index, probe } from '@lockstep/model';
import { COSTLY_WINDOW_MS } from '../scheduler/windows.ts';

/** Name of the gossip by which a member says that it is behind. */
const BEHIND = ':behind';
/** An uneven link delivers a whole window at once. A member that applies it is not behind. */
const LAG_MS_MAX = 2 * COSTLY_WINDOW_MS;
/** How long the others slow down after each such message. It is repeated well before that. */
const SLOWED_MS = 100;
const REPEAT_MS = 25;

export interface ApplyLagHost {
  gossip(name: string, payload: Uint8Array): void;
  slowDown(ms: number): void;
}

/**
 * A member paces its clients by its own apply, so a slower member would fall ever further behind,
 * and its clients with it. It therefore asks the others to admit fewer heavy commands.
 */
export class ApplyLag {
  readonly #host: ApplyLagHost;
  /** An entry that was waiting at `#sinceMs`. 0 while none is timed. */
  #index: Index = 0;
  #sinceMs = 0;
  #repeatMs = 0;

  constructor(host: ApplyLagHost) {
    this.#host = host;
  }

  /** Call after each slice of apply. `waiting`: the entries that it had no time for. */
  update(applied: Index, waiting: number, nowMs: number): void {
    if (waiting === 0 || applied >= this.#index) {
      this.#index = waiting === 0 ? 0 : applied + waiting;
      this.#sinceMs = nowMs;
    }
    if (nowMs - this.#sinceMs < LAG_MS_MAX || nowMs < this.#repeatMs) return;
    probe('member asks the others to slow down');
    this.#repeatMs = nowMs + REPEAT_MS;
    this.#host.gossip(BEHIND, Uint8Array.of(1));
  }

  /** False when the gossip is for another part of the member. */
  received(name: string): boolean {
    if (name === BEHIND) this.#host.slowDown(SLOWED_MS);
    return name === BEHIND;
  }
}
