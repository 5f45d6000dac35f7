import type { Clock } from '@lockstep/model';

/** Upper bounds of the latency buckets: doubling from 1/16 ms to 16 s. One more holds the rest. */
export const LATENCY_BOUNDS_MS: readonly number[] = Array.from(
  { length: 19 },
  (_, i) => 2 ** (i - 4),
);

/** What `RequestMeter.begin` returns for a request that is not timed. */
export const NOT_TIMED = 0;

/** Above this rate only a sample of the requests is timed. */
const TIMED_PER_SECOND = 500;

/**
 * Counts one protocol's requests and samples their latency. Most requests cost two additions and
 * no clock reading. A timed request stands for all those that were skipped before it.
 */
export class RequestMeter {
  requests = 0;
  /** Estimated requests in each bucket of `LATENCY_BOUNDS_MS`; not cumulative. */
  readonly buckets: number[] = new Array<number>(LATENCY_BOUNDS_MS.length + 1).fill(0);
  sumMs = 0;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  #stride = 1;
  #untilTimed = 1;

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** Counts a request. Pass the result to `end` with the reply, unless the request blocked. */
  begin(): number {
    this.requests++;
    if (--this.#untilTimed > 0) return NOT_TIMED;
    this.#untilTimed = this.#stride;
    return this.#clock.monotonicMs() || Number.MIN_VALUE;
  }

  end(begun: number): void {
    if (begun === NOT_TIMED) return;
    const ms = this.#clock.monotonicMs() - begun;
    let bucket = 0;
    while (bucket < LATENCY_BOUNDS_MS.length && ms > LATENCY_BOUNDS_MS[bucket]!) bucket++;
    this.buckets[bucket]! += this.#stride;
    this.sumMs += ms * this.#stride;
  }

  /** Fits the sampling to the recent rate. The stride is prime, so that a client that repeats a
   * cycle of requests, such as lock and unlock, has all of them timed. */
  pace(requestsPerSecond: number): void {
    const wanted = requestsPerSecond / TIMED_PER_SECOND;
    this.#stride = STRIDES.find((stride) => stride >= wanted) ?? STRIDES.at(-1)!;
    this.#untilTimed = Math.min(this.#untilTimed, this.#stride);
  }
}

const STRIDES: readonly number[] = [1, 7, 17, 37, 67, 131, 257];
