import type { Index } from '@lockstep/model';
import { ELECTION_TIMEOUT_OPTION, type StateView } from '@lockstep/state-machine';
import type { Settings } from '../options.ts';

/** An idle leader renews the members' leases through the log every 1.5 election timeouts. */
const STALL_ELECTIONS = 4;

/**
 * Notices that nothing is applied any more. A read index cannot show that: members answer
 * heartbeats even when they cannot append. Time is counted in ticks, so that a pause of this
 * process does not count.
 */
export class ProgressWatch {
  readonly #settings: Settings;
  #index: Index = 0;
  #idleMs = 0;

  constructor(settings: Settings) {
    this.#settings = settings;
  }

  tick(appliedIndex: Index): void {
    this.#idleMs = appliedIndex === this.#index ? this.#idleMs + this.#settings.tickMs : 0;
    this.#index = appliedIndex;
  }

  /** For how long nothing was applied; 0 while that is normal. */
  stalledMs(state: Pick<StateView, 'appliedIndex' | 'option'>): number {
    const electionMs = Math.max(this.#settings.electionMs, state.option(ELECTION_TIMEOUT_OPTION));
    const isStalled =
      state.appliedIndex === this.#index && this.#idleMs > STALL_ELECTIONS * electionMs;
    return isStalled ? this.#idleMs : 0;
  }
}
