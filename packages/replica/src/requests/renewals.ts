import {
  type Incarnation,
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

/** A group is applied in one piece: some hundredths of a second for so many. */
const LEASES_PER_GROUP_MAX = 5000;

/**
 * Keep-alives of this member, one group in flight. The next one leaves when as many have come as
 * were answered last and no more are coming, at the latest an interval after the last one left.
 * So clients that ask again when they are answered all ride in one group and never wait for the
 * interval; and where they just keep coming, each group is larger than the last, up to one per
 * interval. A renewal may be repeated without harm, so a group is simply sent again when leader or
 * link change, or when it is not answered for long. Those that came meanwhile go along then: a
 * member whose disk hangs learns of no group, and its clients' leases must not end for that.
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
  /** Size of the last group, which is waited for. */
  #expected = 0;
  /** How many had come when `take` last looked. */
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

  /** The group to hand to the leader now, if any. */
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

  /** Milliseconds until `take` may have something, 0 for the next turn; undefined when nothing is
   * gathered. */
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
    this.#ticket++;
    this.#sent = false;
    this.#startedMs = nowMs;
  }

  /** Copies of one ticket differ in length alone. */
  #fill(): void {
    const room = LEASES_PER_GROUP_MAX - this.#inFlight.length;
    this.#inFlight = this.#inFlight.concat(this.#gathered.splice(0, room));
    const leases = this.#inFlight.map(({ lease }) => lease);
    const { origin, incarnation } = { origin: this.#member, incarnation: this.#incarnation };
    this.#group = { origin, incarnation, ticket: this.#ticket, leases };
    this.#expected = leases.length;
    this.#seen = 0;
  }

  /** Leader or link changed: the group in flight may be lost. */
  resend(): void {
    this.#sent = false;
  }

  /** A group of this member was applied; stale copies of former groups answer nobody. */
  renewed(group: RenewalGroup, alive: readonly boolean[]): void {
    if (group.incarnation !== this.#incarnation || group.ticket !== this.#group?.ticket) return;
    const answered = this.#inFlight.slice(0, alive.length);
    const joinedLater = this.#inFlight.slice(alive.length);
    if (joinedLater.length > 0) this.#gathered = joinedLater.concat(this.#gathered);
    this.#inFlight = [];
    this.#group = undefined;
    for (let i = 0; i < answered.length; i++) answered[i]!.waiter.renewed(alive[i] === true);
  }

  /** Tells those whose time is over; deadlines grow in the order of asking. */
  tick(nowMs: number, stuckMs: number): void {
    let over = 0;
    while (over < this.#gathered.length && this.#gathered[over]!.deadlineMs <= nowMs) over++;
    if (over > 0) {
      // One for all: there may be thousands, and each would take its stack along.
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

  /** Answers everybody with an error; a new incarnation starts with nothing. */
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
