import type { Index } from '../ids.ts';

/** When a request reached its member, on that member's monotonic clock. */
export interface Arrival {
  /** Earlier than `latestMs` if it may have waited in a socket. Infinity if it is never late. */
  readonly earliestMs: number;
  readonly latestMs: number;
  /** The member had applied this entry before the request arrived. */
  readonly index: Index;
  /** The member had submitted this many commands by then. Other members do not get this. */
  readonly submitted?: number;
}
