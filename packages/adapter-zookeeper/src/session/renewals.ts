import type { Clock, LeaseHandle, LockstepError, Timer } from '@lockstep/model';
import type { RenewalWaiter, Replica } from '@lockstep/replica';
import type { Pending } from './request-queue.ts';

export interface RenewedSession {
  readonly lease: LeaseHandle;
  readonly timeoutMs: number;
  readonly isOpen: boolean;
  readonly isHeld: boolean;
  readonly heardAtMs: number;
  renewedAtMs: number;
  confirmedAtMs: number;
  renewing: boolean;
  answerUnreadPing(): void;
  ended(): void;
  close(): void;
}

/**
 * Renews sessions through the log. Every frame from a client counts, including reads and pings. A
 * frame renews the session at once if the last renewal is a quarter of the timeout old. Otherwise
 * the renewal waits until that quarter is over. So a busy session costs at most four renewals per
 * timeout. An idle session lives at least its timeout after its last frame, and at most a quarter
 * and one sweep longer: it may expire late, but never early.
 *
 * While the scheduler holds a connection's requests back, its pings are not read. The session is
 * then renewed as if they were, but only while bytes keep arriving. A connection that still has
 * requests to serve is closed after two thirds of the timeout without any. So the last renewal is
 * within one timeout of the last sign of life, and no reply follows the session's expiry.
 *
 * A connection is closed if its renewals are unconfirmed for two thirds of the timeout. After a
 * silence of that length, a ping, read or sync that comes first waits for its renewal.
 */
export class Renewals {
  readonly #replica: Replica;
  readonly #clock: Clock;
  readonly #sweepMs: number;
  readonly #touched = new Set<RenewedSession>();
  #timer: Timer | undefined;

  constructor(replica: Replica, clock: Clock, sweepMs: number) {
    this.#replica = replica;
    this.#clock = clock;
    this.#sweepMs = sweepMs;
  }

  touch(session: RenewedSession): void {
    const nowMs = this.#clock.monotonicMs();
    if (this.#isSilent(session, nowMs)) session.close();
    else if (!session.renewing && this.#isDue(session, nowMs)) this.#renew(session);
    else this.follow(session);
  }

  /** Renews the session when that is next due, and for as long as it is held back. */
  follow(session: RenewedSession): void {
    this.#touched.add(session);
    this.#timer ??= this.#clock.setTimer(this.#sweepMs, () => this.#sweep());
  }

  forget(session: RenewedSession): void {
    this.#touched.delete(session);
  }

  stop(): void {
    this.#timer?.cancel();
    this.#touched.clear();
  }

  /** Whether a renewal sent at `askedAtMs` is too old to rely on, even if it was applied. */
  isUncertain(askedAtMs: number, timeoutMs: number, nowMs = this.#clock.monotonicMs()): boolean {
    return nowMs - askedAtMs > (timeoutMs * 2) / 3;
  }

  mayHaveExpired({ confirmedAtMs, timeoutMs }: RenewedSession, nowMs?: number): boolean {
    return this.isUncertain(confirmedAtMs, timeoutMs, nowMs);
  }

  /**
   * Whether the client was silent for so long that its session's expiry may be in the log already.
   * Any reply would tell a holder that wakes from a pause that it still has its lock.
   */
  hasLapsed(session: RenewedSession, nowMs?: number): boolean {
    const { renewing, renewedAtMs, confirmedAtMs } = session;
    return !renewing && renewedAtMs === confirmedAtMs && this.mayHaveExpired(session, nowMs);
  }

  /**
   * Renews a session that has lapsed. The renewal passes through the log, so it also serves as a
   * read index. It does not count as unconfirmed meanwhile, because nothing is answered.
   */
  confirm(session: RenewedSession, waiter: Pending): void {
    const sentAtMs = this.#clock.monotonicMs();
    session.renewing = true;
    this.#replica.renew(session.lease, {
      renewed(alive: boolean): void {
        session.renewing = false;
        session.renewedAtMs = session.confirmedAtMs = sentAtMs;
        if (alive) waiter.reached();
        else session.close();
      },
      failed: (error) => waiter.failed(error),
    });
  }

  #isSilent({ heardAtMs, timeoutMs }: RenewedSession, nowMs?: number): boolean {
    return this.isUncertain(heardAtMs, timeoutMs, nowMs);
  }

  #isDue(session: RenewedSession, nowMs = this.#clock.monotonicMs()): boolean {
    return nowMs - session.renewedAtMs >= session.timeoutMs / 4;
  }

  /**
   * Whether the session's renewals have been unconfirmed for too long. The log can stall while the
   * leader is still reachable. Closing the connection then warns the client before its session
   * expires, which would happen as soon as the log advances. Without a leader, the session may
   * already have expired.
   */
  isInDoubt(session: RenewedSession): boolean {
    if (session.renewedAtMs === session.confirmedAtMs && this.#replica.inContact) return false;
    return this.mayHaveExpired(session);
  }

  #sweep(): void {
    this.#timer = undefined;
    for (const session of [...this.#touched]) {
      const { isHeld } = session;
      if (this.isInDoubt(session) || (isHeld && this.#isSilent(session))) {
        session.close();
        continue;
      }
      if (isHeld && !this.mayHaveExpired(session)) session.answerUnreadPing();
      if (session.renewing || !this.#isDue(session)) continue;
      if (!isHeld) this.#touched.delete(session);
      this.#renew(session);
    }
    if (this.#touched.size === 0) return;
    this.#timer = this.#clock.setTimer(this.#sweepMs, () => this.#sweep());
  }

  #renew(session: RenewedSession): void {
    session.renewing = true;
    session.renewedAtMs = this.#clock.monotonicMs();
    this.#replica.renew(session.lease, new Renewal(this, session));
  }
}

class Renewal implements RenewalWaiter {
  readonly #renewals: Renewals;
  readonly #session: RenewedSession;
  readonly #sentAtMs: number;

  constructor(renewals: Renewals, session: RenewedSession) {
    this.#renewals = renewals;
    this.#session = session;
    this.#sentAtMs = session.renewedAtMs;
  }

  renewed(alive: boolean): void {
    this.#session.renewing = false;
    this.#session.confirmedAtMs = this.#sentAtMs;
    if (!alive) this.#session.ended();
  }

  /** Renewing twice is harmless, so a failed renewal is simply retried. */
  failed(_error: LockstepError): void {
    this.#session.renewing = false;
    if (this.#session.isOpen) this.#renewals.touch(this.#session);
  }
}
