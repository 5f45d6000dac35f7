import { probe } from '@lockstep/model';

/** This many stalls within the window make a member too unhealthy to lead. */
const STALLS_MAX = 3;
const WINDOW_TIMEOUTS = 30;

/**
 * Counts event loop stalls that nearly caused an election, such as a long garbage collection or a
 * starved machine. A leader that stalls repeatedly should transfer leadership before it loses it.
 */
export class StallMeter {
  readonly #electionMs: number;
  #stalledMs: number[] = [];
  #excusedMs = 0;

  constructor(electionMs: number) {
    this.#electionMs = electionMs;
  }

  /** Time in a long transaction, which stalls every member alike. */
  excuse(ms: number): void {
    this.#excusedMs += ms;
  }

  /** Records that a timer fired `lateMs` late. */
  note(lateMs: number, nowMs: number): void {
    const ownMs = lateMs - this.#excusedMs;
    this.#excusedMs = 0;
    if (ownMs < this.#electionMs / 2) return;
    probe('event loop stalled');
    this.#stalledMs.push(nowMs);
    if (this.#stalledMs.length > STALLS_MAX) this.#stalledMs.shift();
  }

  /** Called after a transfer. Otherwise leadership would keep rotating if all members stall. */
  forgive(): void {
    this.#stalledMs = [];
  }

  isUnhealthy(nowMs: number): boolean {
    const since = nowMs - WINDOW_TIMEOUTS * this.#electionMs;
    while (this.#stalledMs.length > 0 && this.#stalledMs[0]! < since) this.#stalledMs.shift();
    return this.#stalledMs.length >= STALLS_MAX;
  }
}
