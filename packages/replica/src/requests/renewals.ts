import {
  type Incarnation,
  invariant,
  type LeaseHandle,
  LIMITS,
  LockstepError,
  type MemberId,
  type RenewalGroup,
} from '@lockstep/model';
import type { RenewalWaiter } from '../contract.ts';

interface Renewal {
  readonly lease: LeaseHandle;
  readonly waiter: RenewalWaiter;
  readonly deadlineMs: number;
}

/** A group is applied without a pause. This many leases take some tens of milliseconds. */
const LEASES_PER_GROUP_MAX = 5000;

/**
 * Batches this member's lease renewals, with one group in flight. The next group leaves once it is
 * as large as the last and has stopped growing, or one interval after the last. Clients that renew
 * again on each answer thus share a group and never wait for the interval.
 *
 * Renewals are idempotent, so a group is resent when the leader or connection changes, or after a
 * timeout. Newer renewals join the resend: a member whose disk hangs sees no group applied, and its
 * clients' leases must not expire for that.
 */
export class Renewals {
  readonly #member: MemberId;
  readonly #intervalMs: number;
  #incarnation: Incarnation;
  #gathered: Renewal[] = [];
  #inFlight: readonly Renewal[] = [];
  #group: RenewalGroup | undefined;
  #ticket = 0;
  #sent = false;
  #sentMs = Number.NEGATIVE_INFINITY;
  #startedMs = Number.NEGATIVE_INFINITY;
  /** Size of the last group. The next group waits for as many renewals. */
  #expected = 0;
  /** Number of gathered renewals at the last `take`. */
  #seen = 0;

  constructor(member: MemberId, incarnation: Incarnation, intervalMs: number) {
    this.#member = member;
    this.#incarnation = incarnation;
    this.#intervalMs = intervalMs;
  }

  get count(): number {
    return this.#gathered.length + this.#inFlight.length;
  }

  /** False when too many wait. */
  add(lease: LeaseHandle, waiter: RenewalWaiter, deadlineMs: number): boolean {
    if (this.#gathered.length >= LIMITS.memberCommandsPendingMax) return false;
    this.#gathered.push({ lease, waiter, deadlineMs });
    return true;
  }

  /** The gathered renewals leave as soon as no group is in flight. */
  hurry(): void {
    if (this.#gathered.length > 0) this.#startedMs = Number.NEGATIVE_INFINITY;
  }

  take(nowMs: number): RenewalGroup | undefined {
    if (this.#group === undefined) {
      if (this.#gathered.length === 0 || !this.#isDue(nowMs)) return undefined;
      this.#form(nowMs);
    }
    if (this.#sent) return undefined;
    this.#fill();
    this.#sent = true;
    this.#sentMs = nowMs;
    return this.#group;
  }

  /** Time until `take` may return a group. Undefined if none is gathered or one is in flight. */
  delayMs(nowMs: number): number | undefined {
    if (this.#group !== undefined || this.#gathered.length === 0) return undefined;
    return this.#gathered.length >= this.#expected ? 0 : this.#waitMs(nowMs);
  }

  #isDue(nowMs: number): boolean {
    const count = this.#gathered.length;
    const isGrowing = count > this.#seen;
    this.#seen = count;
    if (this.#waitMs(nowMs) === 0) return true;
    return count >= this.#expected && (this.#expected < 2 || !isGrowing);
  }

  #waitMs(nowMs: number): number {
    return Math.max(0, this.#startedMs + this.#intervalMs - nowMs);
  }

  #form(nowMs: number): void {
    invariant(this.#inFlight.length === 0, 'two groups of renewals are in flight');
    this.#ticket++;
    this.#sent = false;
    this.#startedMs = nowMs;
  }

  /** Only appends, so copies of one ticket differ in length alone. */
  #fill(): void {
    const room = LEASES_PER_GROUP_MAX - this.#inFlight.length;
    this.#inFlight = this.#inFlight.concat(this.#gathered.splice(0, room));
    const leases = this.#inFlight.map(({ lease }) => lease);
    const { origin, incarnation } = { origin: this.#member, incarnation: this.#incarnation };
    this.#group = { origin, incarnation, ticket: this.#ticket, leases };
    this.#expected = leases.length;
    this.#seen = 0;
  }

  /** The leader or connection changed, so the group in flight may be lost. */
  resend(): void {
    this.#sent = false;
  }

  /** Answers the waiters of an applied group. Copies of earlier groups are ignored. */
  renewed(group: RenewalGroup, alive: readonly boolean[]): void {
    if (group.incarnation !== this.#incarnation || group.ticket !== this.#group?.ticket) return;
    const answered = this.#inFlight.slice(0, alive.length);
    const joinedLater = this.#inFlight.slice(alive.length);
    if (joinedLater.length > 0) this.#gathered = joinedLater.concat(this.#gathered);
    this.#inFlight = [];
    this.#group = undefined;
    for (let i = 0; i < answered.length; i++) answered[i]!.waiter.renewed(alive[i] === true);
  }

  /** Fails the renewals that have timed out. Deadlines grow in request order. */
  tick(nowMs: number, stuckMs: number): void {
    let over = 0;
    while (over < this.#gathered.length && this.#gathered[over]!.deadlineMs <= nowMs) over++;
    if (over > 0) {
      // Share one error: there may be thousands of renewals, and each stack trace is costly.
      const error = new LockstepError('NO_LEADER');
      for (const { waiter } of this.#gathered.splice(0, over)) waiter.failed(error);
    }
    if (this.#group === undefined) return;
    if (nowMs >= this.#inFlight[0]!.deadlineMs) {
      const failed = this.#inFlight;
      this.#inFlight = [];
      this.#group = undefined;
      const error = new LockstepError('UNKNOWN_OUTCOME');
      for (const { waiter } of failed) waiter.failed(error);
    } else if (this.#sent && nowMs - this.#sentMs > stuckMs) {
      this.#sent = false;
    }
  }

  /** Fails all renewals, and continues in `incarnation`. */
  abandon(code: 'NOT_READY' | 'STOPPING' | 'UNKNOWN_OUTCOME', incarnation: Incarnation): void {
    const failed = [...this.#inFlight, ...this.#gathered];
    this.#inFlight = [];
    this.#gathered = [];
    this.#group = undefined;
    this.#incarnation = incarnation;
    const error = new LockstepError(code);
    for (const { waiter } of failed) waiter.failed(error);
  }
}
