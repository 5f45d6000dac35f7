import { LIMITS } from '@lockstep/model';

/** The memory of a queued response besides its bytes. */
const RESPONSE_OVERHEAD_BYTES = 256;

export interface RequestFlow {
  pause(): void;
  resume(): void;
}

/**
 * Stops reading a stream's requests while its client does not read the responses, so that they
 * cannot pile up. Pauses at the limit, and resumes at half of it.
 */
export class BackPressure {
  readonly #flow: RequestFlow;
  #unsentBytes = 0;
  #congested = false;
  /** The handler has paused the requests. */
  #held = false;

  constructor(flow: RequestFlow) {
    this.#flow = flow;
  }

  /** Counts a queued response. Call the returned function when it has been sent. */
  queued(bytes: number): () => void {
    const cost = bytes + RESPONSE_OVERHEAD_BYTES;
    this.#account(cost);
    return () => this.#account(-cost);
  }

  /** Pauses or resumes requests for the handler, independent of congestion. */
  hold(held: boolean): void {
    if (held === this.#held) return;
    this.#held = held;
    this.#adjust();
  }

  #account(bytes: number): void {
    this.#unsentBytes += bytes;
    const limit = LIMITS.connectionBytesUnsentMax;
    const congested = this.#unsentBytes > (this.#congested ? limit / 2 : limit);
    if (congested === this.#congested) return;
    this.#congested = congested;
    this.#adjust();
  }

  #adjust(): void {
    if (this.#held || this.#congested) this.#flow.pause();
    else this.#flow.resume();
  }
}
