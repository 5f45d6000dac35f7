import type { Clock } from '@lockstep/model';

/** A limit on new connections: the burst size and the refill rate. */
export interface ConnectionThrottle {
  /** 0 means no limit. */
  readonly tokens: number;
  readonly refillMs: number;
  readonly refillTokens: number;
}

/** A bucket of tokens, one for each new connection (`connection_throttle_tokens`). */
export class ConnectionTokens {
  readonly #throttle: ConnectionThrottle;
  readonly #clock: Clock;
  #left: number;
  #filledMs: number;

  constructor(throttle: ConnectionThrottle, clock: Clock) {
    this.#throttle = throttle;
    this.#clock = clock;
    this.#left = throttle.tokens;
    this.#filledMs = clock.monotonicMs();
  }

  isEmpty(): boolean {
    const { tokens, refillMs, refillTokens } = this.#throttle;
    if (tokens === 0) return false;
    const refills = Math.floor((this.#clock.monotonicMs() - this.#filledMs) / refillMs);
    this.#filledMs += refills * refillMs;
    this.#left = Math.min(tokens, this.#left + refills * refillTokens);
    return this.#left === 0;
  }

  take(): boolean {
    if (this.isEmpty()) return false;
    if (this.#left > 0) this.#left--;
    return true;
  }
}
