import type { ServerContext } from '../local/client-session.ts';
import { isCutOff as failsHealthChecks, publishedMembers } from '../local/modes.ts';
import type { PortMode } from '../wire/wire.ts';

interface AffectedSession {
  readonly mode: PortMode;
  readonly blocked: boolean;
  readonly closed: boolean;
  endWait(isCutOff: boolean): void;
  destroy(): void;
}

/** Ends the waits that the log cannot end, and makes clients leave a member without a quorum. */
export class Outage {
  readonly #server: ServerContext;
  readonly #sessions: ReadonlyMap<number, AffectedSession>;
  readonly #requeued = new Set<AffectedSession>();
  /** Consecutive beats without service. After a freeze, the first two prove nothing. */
  #beats = 0;
  #wasCutOff = true;

  constructor(server: ServerContext, sessions: ReadonlyMap<number, AffectedSession>) {
    this.#server = server;
    this.#sessions = sessions;
  }

  /** The session's wait was queued again, so the log no longer has its time limit. */
  watchWait(session: AffectedSession): void {
    this.#requeued.add(session);
  }

  beat(): void {
    for (const session of this.#requeued) {
      session.endWait(false);
      if (!session.blocked || session.closed) this.#requeued.delete(session);
    }
    const { replica } = this.#server;
    const isLost = failsHealthChecks(this.#server, 'standalone');
    const isCutOff = isLost && replica.joined !== false;
    const isNew = isCutOff && !this.#wasCutOff;
    this.#wasCutOff = isLost;
    this.#beats = replica.inContact && !replica.status().stalledMs ? 0 : this.#beats + 1;
    if (this.#beats <= 2 && !isCutOff) return;
    // Sentinel clients look for the new master only when their connection closes.
    const hasSentinels = isNew && publishedMembers(this.#server, 'redis-sentinel').length > 0;
    for (const session of [...this.#sessions.values()]) {
      session.endWait(isCutOff);
      if (hasSentinels && session.mode === 'standalone') session.destroy();
    }
  }
}
