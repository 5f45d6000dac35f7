import type { Index } from './ids.ts';

/** After this long, the caller of a request may have given it up, and gone on elsewhere. */
export const LATE_MS = 250;

/** When a request reached its member, on that member's monotonic clock. */
export interface Arrival {
  /** Earlier than `latestMs` if it may have waited in a socket. Infinity if it is never late. */
  readonly earliestMs: number;
  readonly latestMs: number;
  /** The member had applied this entry before the request arrived. */
  readonly index: Index;
}

/**
 * Whether a caller has given up. `isGone`: it has cancelled, is past its deadline, or has closed.
 * One that does so at once still expects its request to be applied.
 */
export const hasDeparted = (isGone: boolean, arrivedMs: number, nowMs: number): boolean =>
  isGone && nowMs - arrivedMs > LATE_MS;
