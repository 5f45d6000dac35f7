/** A larger record comes from many clients, whose next requests should be read meanwhile. */
const INLINE_BYTES_MAX = 2048;
/** A disk is fast while its writes take less on average. */
const FAST_MS = 1;
/** Share of the newest write in that average. */
const WEIGHT = 1 / 8;

/**
 * Decides which durable writes run on the main thread. On a fast disk the round trip through the
 * thread pool takes as long as the write. One write of 8 ms sends the next ones back to the pool,
 * so a stalling disk blocks the event loop only once.
 */
export class DiskPace {
  /** A disk must first prove to be fast. */
  #averageMs = 4 * FAST_MS;

  isInline(bytes: number): boolean {
    return bytes <= INLINE_BYTES_MAX && this.#averageMs < FAST_MS;
  }

  /** Records a write on either thread. A busy event loop makes writes in the pool look slow. */
  wrote(ms: number): void {
    this.#averageMs += (ms - this.#averageMs) * WEIGHT;
  }
}
