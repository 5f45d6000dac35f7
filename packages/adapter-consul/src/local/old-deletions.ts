import type { Clock, Revision, Timer } from '@lockstep/model';
import type { Replica } from '@lockstep/replica';

/** Consul's `tombstone_ttl`. */
export const DELETION_AGE_MS = 15 * 60_000;

/**
 * Consul forgets a deletion after a while, and then treats an emptied prefix like one that never
 * had keys. Our tombstones last until there are too many, so each member notes which are old.
 */
export class OldDeletions {
  /** Deletions up to this revision are at least DELETION_AGE_MS old. */
  upTo: Revision = 0;
  #timer: Timer;

  constructor(replica: Replica, clock: Clock) {
    const age = (): Timer => {
      const { revision } = replica.state;
      return clock.setTimer(DELETION_AGE_MS, () => {
        this.upTo = revision;
        this.#timer = age();
      });
    };
    this.#timer = age();
  }

  close(): void {
    this.#timer.cancel();
  }
}
