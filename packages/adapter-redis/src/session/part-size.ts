const FIRST_BYTES = 4 * 1024;
const BYTES_MAX = 4 * 1024 * 1024;
const GROWTH = 4;
/** If growing cost less than this, the next size occupies the link for about half a second. */
const EXTRA_MS_MAX = 100;
/** A link can get slower, so it is measured again after this time. */
const TRUSTED_MS = 30_000;

/**
 * Finds out how much the peer links carry in a moment. Parts start small, and grow while a commit
 * takes hardly longer than at the size before. The difference leaves out the round trip and the
 * disk, which smaller parts would not shorten.
 */
export class PartSize {
  bytes: number = FIRST_BYTES;
  #smallerTookMs = Number.POSITIVE_INFINITY;
  #startedMs = Number.NEGATIVE_INFINITY;

  /** Call it before each command's first part. */
  begin(nowMs: number): void {
    if (nowMs - this.#startedMs < TRUSTED_MS) return;
    this.bytes = FIRST_BYTES;
    this.#smallerTookMs = Number.POSITIVE_INFINITY;
    this.#startedMs = nowMs;
  }

  committed(tookMs: number): void {
    if (this.bytes === BYTES_MAX || tookMs - this.#smallerTookMs > EXTRA_MS_MAX) return;
    this.#smallerTookMs = tookMs;
    this.bytes *= GROWTH;
  }
}
