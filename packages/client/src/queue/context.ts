import type { Limiter } from '../async/limiter.ts';
import type { Connection } from '../connection/connection.ts';
import type { Renewals } from '../streams/renewals.ts';
import type { Watches } from '../streams/watches.ts';

/** The list of the client's status that has a hold's names. */
export type Standing = 'holding' | 'leading' | 'overdue';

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
  /** The holds that the program has not released, even if they have ended. */
  readonly unreleased: Set<{ readonly names: readonly string[]; readonly standing: Standing }>;
}
