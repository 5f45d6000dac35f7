import type { ServerContext } from '../local/client-session.ts';
import { isCutOff as failsHealthChecks, publishedMembers } from '../local/modes.ts';
import type { PortMode } from '../wire/wire.ts';
import type { Wait } from './wait.ts';

interface AffectedSession {
  readonly mode: PortMode;
  readonly wait: Wait | undefined;
  turnAway(): void;
}

/** Ends the waits that the log cannot end, and makes clients leave a member without a quorum. */
export class Outage {
  readonly #server: ServerContext;
  readonly #sessions: ReadonlyMap<number, AffectedSession>;
  /** Consecutive beats without service. After a freeze, the first two prove nothing. */
  #beats = 0;
  #wasCutOff = true;

  constructor(server: ServerContext, sessions: ReadonlyMap<number, AffectedSession>) {
    this.#server = server;
    this.#sessions = sessions;
  }

  beat(): void {
    const { replica, tracking } = this.#server;
    const isLost = failsHealthChecks(this.#server, 'standalone');
    const isCutOff = isLost && replica.joined;
    const isNew = isCutOff && !this.#wasCutOff;
    this.#wasCutOff = isLost;
    const { stalledMs } = replica;
    this.#beats = replica.inContact && !stalledMs ? 0 : this.#beats + 1;
    const isStalled = this.#beats > 2 || isCutOff;
    if (isNew) {
      // No more invalidations will come, so clients must not trust their caches.
      tracking.changedAll();
      tracking.flush();
    }
    // Most Sentinel clients look for another master, replica or Sentinel only after a close.
    const hasSentinels = isNew && publishedMembers(this.#server, 'redis-sentinel').length > 0;
    for (const session of this.#sessions.values()) {
      const { wait } = session;
      if ((isStalled || wait?.isRequeued) && wait?.isOverdue) wait.end('overdue');
      else if (isCutOff) wait?.end('cut off');
      if (hasSentinels && session.mode !== 'cluster') session.turnAway();
    }
  }
}
