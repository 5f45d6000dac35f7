import { QUANTUM_MS, Trust } from './costs.ts';
import type { Claim, Weight } from './resource.ts';

/** A run of a whole quantum adds this many strikes, and a shorter run removes one. */
const STRIKES_PER_QUANTUM = 8;
/** One pause of the process must not make a flow heavy: it takes two long runs close together. */
const HEAVY_STRIKES = 12;
const STRIKES_MAX = 32;
/** A flow is new until it has run this often. */
const NEW_RUNS = 8;
const USUAL_DECAY = 0.9;
/** A flow is rested after this long without work, as a holder is between renewals. */
export const REST_MS = 250;
/** It stays so for this many runs. */
const RESTED_RUNS = 6;

/** What a flow's past runs on the event loop say about its next one. */
export class RunHistory {
  readonly #trust = new Trust();
  #strikes = 0;
  #runs = 0;
  #restedRuns = 0;
  /** After its previous rest, it needed few runs before it rested again. */
  #isRegular = false;
  #lastMs = 0;
  /** Its last run before it rested, and all runs since. */
  #recentMs = 0;
  /** The longest of its recent runs. One run can double it at most, so a pause counts little. */
  #usualMs = 0;

  get weight(): Weight {
    return this.#strikes >= HEAVY_STRIKES ? 'heavy' : this.#runs < NEW_RUNS ? 'new' : 'light';
  }

  get isRested(): boolean {
    return this.#restedRuns > 0;
  }

  get claim(): Claim {
    return {
      weight: this.weight,
      isExcused: this.#trust.isEarned,
      restedMs: this.isRested ? this.#restedMs : undefined,
      usualMs: this.#runs < NEW_RUNS ? undefined : this.#usualMs,
    };
  }

  /** Single runs vary widely, so they only order the flows of which nothing better is known. */
  get #restedMs(): number {
    if (this.#isRegular) return 0;
    return this.#trust.isEarned ? QUANTUM_MS / 2 : QUANTUM_MS + this.#recentMs;
  }

  /** Work has come after `REST_MS` without any. It is rested only if its client has spoken. */
  wake(hasSpoken: boolean): void {
    if (this.#runs === 0) return;
    this.#isRegular = this.isRested;
    this.#recentMs = this.#lastMs;
    this.#restedRuns = hasSpoken ? RESTED_RUNS : 0;
  }

  /** `heavyMs` is about the longest run of the heavy flows. A repeated run keeps it rested. */
  add(ms: number, heavyMs: number, isRepeated: boolean): void {
    const strikes = this.#strikes + (ms >= QUANTUM_MS ? STRIKES_PER_QUANTUM : -1);
    this.#strikes = Math.min(STRIKES_MAX, Math.max(0, strikes));
    this.#trust.observe(ms, heavyMs);
    const countedMs = this.#runs < NEW_RUNS ? ms : Math.min(ms, 2 * this.#usualMs);
    this.#usualMs = Math.max(countedMs, this.#usualMs * USUAL_DECAY);
    this.#lastMs = ms;
    this.#recentMs += ms;
    if (this.#runs < NEW_RUNS) this.#runs++;
    if (this.isRested && !isRepeated) this.#restedRuns--;
  }
}
