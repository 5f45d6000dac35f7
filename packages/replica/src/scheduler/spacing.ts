// Long requests run one at a time, and a rest follows each.
//
// Nothing interrupts a request, so a holder can only renew between two of them, and may need
// several round trips for that. The rest lasts as long as the request took. It also lets a slower
// member finish the same command, and forward its own clients' renewals.
//
// A command can also leave work behind: a replaced set is freed in batches, and changes go to the
// checkpoint. The rest lasts until that is done, or it would pile up from command to command.
import type { Clock } from '@lockstep/model';
import { Budget } from './budget.ts';
import { LONG_MS } from './demand.ts';
import type { MemberTurns } from './member-turns.ts';

/** A request that seems to have taken longer has met a freeze of the process. */
const REST_MS_MAX = 10_000;
/** Other clients can keep a member busy for ever, so a rest is extended by this factor at most. */
const EXTENSION_FACTOR = 4;
const POLL_MS = 20;

export interface SpacingHost {
  readonly clock: Pick<Clock, 'monotonicMs'> & Partial<Pick<Clock, 'setTimer'>>;
  /** With them, the whole cluster runs one at a time. */
  readonly turns?: MemberTurns | undefined;
  hasWorkLeft?(): boolean;
  wake(): void;
}

export class Spacing extends Budget {
  readonly #host: SpacingHost;
  #state: 'free' | 'working' | 'resting' = 'free';
  #latestEndMs = 0;
  /** The last request only seemed long. Asking for each turn would allow 20 of them a second. */
  #wasShort = false;

  constructor(host: SpacingHost) {
    super(0);
    this.#host = host;
  }

  override get hasRoom(): boolean {
    return this.#state === 'free' && this.#host.turns?.isOurs !== false;
  }

  begin(): void {
    this.#state = 'working';
    this.#host.turns?.submitted();
  }

  end(tookMs: number): void {
    const { clock, turns } = this.#host;
    this.#state = 'resting';
    this.#wasShort = tookMs < LONG_MS;
    turns?.settled();
    this.#latestEndMs = clock.monotonicMs() + EXTENSION_FACTOR * Math.max(LONG_MS, tookMs);
    if (tookMs < 1 || !clock.setTimer?.(Math.min(REST_MS_MAX, tookMs), this.#rested)) this.#free();
  }

  /** Call it after the waiting flows were served. */
  update(isWanted: boolean): void {
    if (this.#state !== 'free') return;
    if (isWanted) this.#host.turns?.ask();
    else this.#host.turns?.release();
  }

  readonly #rested = (): void => {
    const { clock } = this.#host;
    if (clock.monotonicMs() < this.#latestEndMs && this.#host.hasWorkLeft?.())
      clock.setTimer?.(POLL_MS, this.#rested);
    else this.#free();
  };

  #free(): void {
    this.#state = 'free';
    if (this.#wasShort) this.#host.turns?.keep();
    else this.#host.turns?.release();
    this.#host.wake();
  }
}
