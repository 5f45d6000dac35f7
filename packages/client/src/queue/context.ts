import type { Limiter } from '../async/limiter.ts';
import type { Connection } from '../connection/connection.ts';
import type { Renewals } from '../streams/renewals.ts';
import type { Watches } from '../streams/watches.ts';

/** What the recipes of one client share. */
export interface Context {
  readonly connection: Connection;
  readonly renewals: Renewals;
  readonly watches: Watches;
  /** Bounds how many contenders join their queues at a time. */
  readonly joins: Limiter;
  /** See `ConnectOptions.grace`. */
  readonly graceMs: number;
  /** Closing the client calls each of these, and waits for what they return. */
  readonly closers: Set<() => unknown>;
}
