import type { Index } from '@lockstep/model';
import type { Entry } from '@lockstep/raft';

/** Copies the committed log elsewhere, as a backup does. Apply never waits for it. */
export interface LogFollower {
  /** Called after each entry is applied, so it must be cheap. */
  applied(entryBytes: number, hasCommands: boolean): void;
  /** Entries that were `pending` can be read now. */
  available(): void;
  /** The log is kept from this entry on, until it exceeds four times its usual limits. */
  readonly keepFrom: Index;
}

export interface FollowedLog {
  firstIndex(): Index;
  /**
   * Applied entries with `from` ≤ index < `to`: at least one, then up to `bytesMax`. They are
   * `pending` while they are read from disk.
   */
  entries(from: Index, to: Index, bytesMax: number): readonly Entry[] | 'compacted' | 'pending';
}
