import type { LeaseHandle } from '@lockstep/model';
import type { ServerSettings } from '../local/settings.ts';
import { closeSessionCommand } from '../procedures/sessions.ts';

interface AwaitedSession {
  readonly lease: LeaseHandle;
  readonly isUnproven: boolean;
  closeAtLimit(limit: 'awaited-logins'): void;
}

const WAITING_MAX = 1000;
/** A client with credentials has sent them by now. */
const GRACE_MS = 2000;

/**
 * The connections that have opened a session and must still log in. The protocol logs in after it
 * opens the session, so any client can get this far.
 */
export class AwaitedLogins {
  readonly #settings: ServerSettings;
  /** Monotonic times, oldest first. */
  readonly #since = new Map<AwaitedSession, number>();

  constructor(settings: ServerSettings) {
    this.#settings = settings;
  }

  /** False if there is no room. Idle connections make room, or they would keep tenants out. */
  add(session: AwaitedSession): boolean {
    if (this.#since.has(session)) return true;
    const nowMs = this.#settings.clock.monotonicMs();
    if (this.#since.size >= WAITING_MAX) {
      const [oldest, sinceMs] = this.#since.entries().next().value!;
      if (nowMs - sinceMs < GRACE_MS) return false;
      oldest.closeAtLimit('awaited-logins');
    }
    this.#since.set(session, nowMs);
    return true;
  }

  loggedIn(session: AwaitedSession): void {
    this.#since.delete(session);
  }

  /** Ends the session too. Its client could otherwise keep it for ever, by reconnecting. */
  closed(session: AwaitedSession): void {
    const isUnproven = this.#since.delete(session) && session.isUnproven;
    if (isUnproven && session.lease !== 0) this.#endSoon(session.lease);
  }

  /** A connection can close inside apply, where nothing may be submitted. */
  #endSoon(handle: LeaseHandle): void {
    const { replica, scheduler } = this.#settings;
    scheduler.post(() => {
      const lease = replica.state.lease(handle);
      if (lease === undefined) return;
      replica.submit(closeSessionCommand({ lease: handle, epoch: lease.epoch }), {
        applied: (outcome) => {
          if (outcome.kind === 'void' && outcome.reason === 'session-moved') this.#endSoon(handle);
        },
        failed: () => {},
      });
    });
  }
}
