import type { Clock } from '@lockstep/model';

const FIRST_BOUND_MS = 1 / 16;
const BOUNDS = 19;

/** Upper bounds of the latency buckets: doubling from 1/16 ms to 16 s. One more holds the rest. */
export const LATENCY_BOUNDS_MS: readonly number[] = Array.from(
  { length: BOUNDS },
  (_, i) => FIRST_BOUND_MS * 2 ** i,
);

/** What `RequestMeter.begin` returns for a request that is not timed. */
export const NOT_TIMED = 0;

/** Above this rate only a sample of the requests is timed. */
const TIMED_PER_SECOND = 500;

/**
 * Counts one protocol's requests and their latency. Call one of `count`, `observe` or `begin` for
 * each request. Under load `begin` reads the clock for a sample only, and a timed request stands
 * for those that were skipped.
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

  /** For a request that waits for other clients, so that its duration means nothing. */
  count(): void {
    this.requests++;
  }

  /** For an adapter that has measured the request anyway. */
  observe(ms: number): void {
    this.requests++;
    this.#add(ms, 1);
  }

  /** Pass the result to `end` with the reply. */
  begin(): number {
    this.requests++;
    if (--this.#untilTimed > 0) return NOT_TIMED;
    this.#untilTimed = this.#stride;
    return this.#clock.monotonicMs() || Number.MIN_VALUE;
  }

  end(begun: number): void {
    if (begun !== NOT_TIMED) this.#add(this.#clock.monotonicMs() - begun, this.#stride);
  }

  #add(ms: number, weight: number): void {
    let bucket = 0;
    for (let bound = FIRST_BOUND_MS; bucket < BOUNDS && ms > bound; bound *= 2) bucket++;
    this.buckets[bucket]! += weight;
    this.sumMs += ms * weight;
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
