/** A larger record comes from many clients, whose next requests should be read meanwhile. */
const INLINE_BYTES_MAX = 2048;
/** A write that takes longer is slow. */
const FAST_MS = 1;
/** So many fast writes in a row make a fast disk. */
const FAST_WRITES_MIN = 8;

/**
 * Decides which durable writes run on the main thread. On a fast disk the way into the thread pool
 * and back takes as long as the write. One slow write sends the next ones to the pool again, so a
 * disk that turns slow blocks the event loop once.
 */
export class DiskPace {
  #fastWrites = 0;

  isInline(bytes: number): boolean {
    return bytes <= INLINE_BYTES_MAX && this.#fastWrites >= FAST_WRITES_MIN;
  }

  /** A durable write has ended, on either thread. A busy event loop makes the pool's look slow. */
  wrote(ms: number): void {
    this.#fastWrites = ms > FAST_MS ? 0 : this.#fastWrites + 1;
  }
}
