// A session lasts for its timeout from the moment when its client sent a request that was answered.
//
// Every request renews a ZooKeeper session, but reads are answered from memory and renewals go
// through the log. A member that answered first and renewed later could die in between. So the
// session's lease is longer than its timeout by a margin, and one renewal covers all requests that
// arrive within that margin. A reply that no confirmed renewal covers is withheld until one does.
//
// With a timeout of 10 s, the lease lasts 12 s, and a renewal covers 1.6 s:
//
//   0.0 s  A renewal is sent, and confirmed soon after. The session lasts until 12 s.
//   0.5 s  A read is answered at once.
//   1.0 s  So is this one. Half of the cover is used, so a renewal is sent. It lasts until 13 s.
//   4.3 s  The idle client pings. The reply waits for a renewal, which lasts until 16.3 s.
//
// A write at 0.7 s would take the renewal along, because it needs an entry of the log anyway.
//
// Clients rely on a session for two thirds of its timeout after any reply. So a reply that is late,
// as after a stall, is also withheld if the session could end before that.
import type { Clock, LeaseHandle, Timer } from '@lockstep/model';
import type { RenewalWaiter, Replica } from '@lockstep/replica';

/** A renewal covers only this part of the margin, because each member's clock may be off by 10%. */
const COVERED_PART = 0.8;
/** A renewal is due after half of its cover, and nearly due after this part. */
const NEARLY_DUE_PART = 3 / 8;
/** The part of the timeout after which clients give up on a silent server. */
const CLIENT_PATIENCE = 2 / 3;
/** The part of the timeout that the log has for a renewal, however late the client's ping came. */
const RENEWAL_PATIENCE = 1 / 4;

/** The TTL of a session's lease. ZooKeeper also ends a session up to one tick late. */
export const leaseTtlOf = (timeoutMs: number, tickMs: number): number =>
  timeoutMs + Math.ceil(Math.min(timeoutMs / 4, tickMs));

export interface RenewedSession {
  readonly lease: LeaseHandle;
  readonly timeoutMs: number;
  readonly isOver: boolean;
  /** Its requests or replies wait for the scheduler. */
  readonly isHeld: boolean;
  readonly heardAtMs: number;
  /** A renewal is confirmed, so withheld replies may be due. */
  renewed(): void;
  ended(): void;
  close(): void;
}

/** Renews one session. All times are this member's monotonic ones. */
export class Renewer implements RenewalWaiter {
  readonly #renewals: Renewals;
  readonly #session: RenewedSession;
  readonly #coverMs: number;
  #sentAtMs: number;
  /** When the last confirmed renewal was sent. The lease's TTL began no earlier. */
  #confirmedAtMs: number;
  /** When the first attempt at the renewal in flight was sent. Undefined if none is in flight. */
  #waitsSinceMs: number | undefined;
  /** Another renewal must follow the one in flight. */
  #isDue = false;
  #hasFailed = false;

  /** `submittedMs` is when the command that opened or attached the session was submitted. */
  constructor(renewals: Renewals, session: RenewedSession, ttlMs: number, submittedMs: number) {
    this.#renewals = renewals;
    this.#session = session;
    this.#coverMs = (ttlMs - session.timeoutMs) * COVERED_PART;
    this.#confirmedAtMs = this.#sentAtMs = submittedMs;
  }

  /** Whether a request that was sent by `askedMs` may be answered now. */
  covers(askedMs: number): boolean {
    const { timeoutMs, heardAtMs } = this.#session;
    const nowMs = this.#nowMs;
    // A silent client needs no new renewal, or a dead holder's pipeline would keep its lock.
    const reliedOnMs = Math.min(nowMs - timeoutMs * (1 - CLIENT_PATIENCE), heardAtMs);
    return Math.max(askedMs, reliedOnMs, nowMs - timeoutMs) <= this.#confirmedAtMs + this.#coverMs;
  }

  /** The client may have given a sign of life. */
  touch(): void {
    if (this.#session.heardAtMs - this.#sentAtMs < this.#coverMs / 2) return;
    if (this.#waitsSinceMs === undefined) this.#renew();
    else this.#isDue = true;
  }

  /** The session submits a command. A renewal that is nearly due shares its entry and its sync. */
  writes(): void {
    const usedMs = this.#session.heardAtMs - this.#sentAtMs;
    if (this.#waitsSinceMs === undefined && usedMs >= this.#coverMs * NEARLY_DUE_PART)
      this.#renew();
  }

  /** A reply is withheld. Only pings can wait for the next batch of renewals. */
  demand(isUrgent: boolean): void {
    this.touch();
    if (isUrgent) this.#renewals.replica.hurryRenewals();
  }

  /** Call it when the scheduler holds the connection back. Its pings may then stay unread. */
  follow(): void {
    this.#renewals.follow(this);
  }

  /**
   * Called by `Renewals`. False once there is nothing to check.
   *
   * The log can stall while the leader is still reachable, and the session may end as soon as it
   * advances. Closing the connection warns a client that has no timer of its own.
   */
  check(nowMs: number): boolean {
    const session = this.#session;
    if (session.isOver) return false;
    const { timeoutMs, isHeld } = session;
    const isStuck = nowMs - (this.#waitsSinceMs ?? nowMs) > timeoutMs * RENEWAL_PATIENCE;
    if (isStuck && nowMs - this.#confirmedAtMs > timeoutMs * CLIENT_PATIENCE) session.close();
    else if (this.#hasFailed) this.#renew();
    else if (isHeld) this.touch();
    return isHeld || this.#waitsSinceMs !== undefined;
  }

  renewed(alive: boolean): void {
    const session = this.#session;
    this.#waitsSinceMs = undefined;
    if (!alive) {
      session.ended();
      return;
    }
    this.#confirmedAtMs = this.#sentAtMs;
    if (this.#isDue) this.#renew();
    session.renewed();
  }

  /** Renewing twice is harmless, so the next check repeats it. */
  failed(): void {
    this.#hasFailed = true;
  }

  get #nowMs(): number {
    return this.#renewals.clock.monotonicMs();
  }

  #renew(): void {
    this.#isDue = this.#hasFailed = false;
    this.#sentAtMs = this.#nowMs;
    this.#waitsSinceMs ??= this.#sentAtMs;
    this.follow();
    this.#renewals.replica.renew(this.#session.lease, this);
  }
}

/** Checks the sessions that are held back or have a renewal in flight, with one timer for all. */
export class Renewals {
  readonly replica: Replica;
  readonly clock: Clock;
  readonly #sweepMs: number;
  readonly #followed = new Set<Renewer>();
  #timer: Timer | undefined;

  constructor(replica: Replica, clock: Clock, sweepMs: number) {
    this.replica = replica;
    this.clock = clock;
    this.#sweepMs = sweepMs;
  }

  follow(renewer: Renewer): void {
    this.#followed.add(renewer);
    this.#timer ??= this.clock.setTimer(this.#sweepMs, () => this.#sweep());
  }

  stop(): void {
    this.#timer?.cancel();
    this.#followed.clear();
  }

  #sweep(): void {
    const nowMs = this.clock.monotonicMs();
    for (const renewer of this.#followed) if (!renewer.check(nowMs)) this.#followed.delete(renewer);
    this.#timer = undefined;
    if (this.#followed.size === 0) return;
    this.#timer = this.clock.setTimer(this.#sweepMs, () => this.#sweep());
  }
}
