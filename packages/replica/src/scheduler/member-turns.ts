// Members take turns with long commands. Every member applies every command, so three members that
// each submit one of 2 s would keep all renewals waiting for 6 s.
//
// This is Lamport's bakery, by gossip. A member draws a ticket above all that it knows, announces
// it, and listens for one tick. The lowest ticket then has the turn, and becomes 0 until it is
// released. Only delays depend on this: if gossip is lost, two commands follow each other.
import type { Clock, MemberId, Timer } from '@lockstep/model';

/** Name of the gossip. Its payload is the ticket, or empty. */
export const TURN_GOSSIP = ':turn';
/** Besides a round trip, so that a busy member can answer. */
const TICK_MS = 50;
/** A silent member loses its ticket. Ticks stop while this member applies a long command too. */
const SILENT_MS_MAX = 3000;
/** The first tick may come at once. */
const KEPT_TICKS = 2;

/** What the spacing of long commands needs of a member. */
export interface Member {
  readonly id: MemberId;
  isAlone(): boolean;
  /** Earlier commands have left work for expiry or for the checkpoint. */
  hasWorkLeft(): boolean;
  gossip(name: string, payload: Uint8Array): void;
}

export interface TurnsHost {
  readonly clock: Pick<Clock, 'setTimer'>;
  roundTripMs(): number;
  /** The turn has come. */
  wake(): void;
}

export class MemberTurns {
  readonly #member: Member;
  readonly #host: TurnsHost;
  readonly #others = new Map<MemberId, { readonly ticket: number; silentMs: number }>();
  #ticket: number | undefined;
  #hasListened = false;
  #timer: Timer | undefined;
  /** While its command is not applied, the member is silent, because its disk may hang. */
  #isWaitingForLog = false;
  /** For how long it keeps a turn that it does not use. */
  #keptTicks = 0;

  constructor(self: Member, host: TurnsHost) {
    this.#member = self;
    this.#host = host;
  }

  get isOurs(): boolean {
    return this.#ticket === 0 || this.#member.isAlone();
  }

  ask(): void {
    if (this.#ticket !== undefined) return;
    this.#ticket = 1 + Math.max(0, ...[...this.#others.values()].map(({ ticket }) => ticket));
    this.#hasListened = false;
    this.#announce();
    this.#startTick();
  }

  submitted(): void {
    this.#isWaitingForLog = true;
    this.#keptTicks = 0;
  }

  settled(): void {
    this.#isWaitingForLog = false;
  }

  /** Like `release`, but while no other member asks, the next command need not listen again. */
  keep(): void {
    if (this.#ticket !== 0 || this.#others.size > 0) this.#giveUp();
    else {
      this.#keptTicks = KEPT_TICKS;
      this.#announce();
    }
  }

  release(): void {
    if (this.#keptTicks === 0) this.#giveUp();
  }

  /** That member may have stopped, and would then never release its ticket. */
  disconnected(member: MemberId): void {
    this.#others.delete(member);
    this.#takeTurn();
  }

  received(from: MemberId, payload: Uint8Array): void {
    if (payload.length !== 4) this.#others.delete(from);
    else {
      const ticket = new DataView(payload.buffer, payload.byteOffset).getUint32(0);
      this.#others.set(from, { ticket, silentMs: 0 });
      if (this.#keptTicks > 0) this.#giveUp();
      if (this.#timer === undefined) this.#startTick();
    }
    this.#takeTurn();
  }

  #giveUp(): void {
    this.#keptTicks = 0;
    if (this.#ticket === undefined) return;
    this.#ticket = undefined;
    this.#announce();
  }

  #takeTurn(): void {
    const own = this.#ticket;
    if (!own || !this.#hasListened) return;
    for (const [member, { ticket }] of this.#others)
      if (ticket < own || (ticket === own && member < this.#member.id)) return;
    this.#ticket = 0;
    this.#announce();
    this.#host.wake();
  }

  #announce(): void {
    const payload = new Uint8Array(this.#ticket === undefined ? 0 : 4);
    if (this.#ticket !== undefined) new DataView(payload.buffer).setUint32(0, this.#ticket);
    this.#member.gossip(TURN_GOSSIP, payload);
  }

  #startTick(): void {
    this.#timer?.cancel();
    const ms = TICK_MS + this.#host.roundTripMs();
    this.#timer = this.#host.clock.setTimer(ms, () => this.#tick(ms));
  }

  #tick(ms: number): void {
    this.#timer = undefined;
    for (const [member, other] of this.#others) {
      if (other.silentMs >= SILENT_MS_MAX) this.#others.delete(member);
      other.silentMs += ms;
    }
    if (this.#keptTicks > 0 && --this.#keptTicks === 0) this.#giveUp();
    this.#hasListened = true;
    this.#takeTurn();
    if (this.#ticket !== undefined && !this.#isWaitingForLog) this.#announce();
    if (this.#ticket !== undefined || this.#others.size > 0) this.#startTick();
  }
}
