// Deficit round robin, as a tree of groups and their lanes.
import { invariant } from '@lockstep/model';

/** What each waiting share may use per round. */
export const QUANTUM_MS = 1;
/** Limit on the unused allowance that a waiting share keeps for later rounds. */
const SAVINGS_MS_MAX = 64;
/** Limit on debt, so that a share gets its next turn soon, however costly its last one was. */
export const DEBT_MS_MAX = 128;

export class Share {
  /** The places that waiting flows have at or below it. */
  waiting = 0;
  protected readonly parent: Share | undefined;
  readonly #debtMsMax: number;
  /** The children in the order of their turns. One that has stopped waiting leaves at its turn. */
  readonly #ring: Share[] = [];
  #isInRing = false;
  #leftInRound = 0;
  #firstOfTurn: object | undefined;
  /** Grows by a quantum per round. A child is in debt once it has used this much. */
  #allowedMs = QUANTUM_MS;
  #usedMs = 0;

  constructor(parent?: Share, debtMsMax = DEBT_MS_MAX) {
    this.#debtMsMax = debtMsMax;
    this.parent = parent;
  }

  /** Whether it has used up its part of this round, while another waits. */
  get isInDebt(): boolean {
    const parent = this.parent;
    if (parent === undefined) return false;
    return parent.waiting > this.waiting && this.#usedMs >= parent.#allowedMs;
  }

  /** Use is free while no sibling waits. A negative amount corrects an estimate. */
  charge(ms: number): void {
    const parent = this.parent;
    if (parent === undefined) return;
    this.#dropSavings(parent);
    if (parent.waiting > this.waiting) this.#usedMs += ms;
    this.#dropDebt(parent);
    parent.charge(ms);
  }

  submitted(command: object): void {
    const parent = this.parent;
    if (parent === undefined) return;
    if (parent.#ring[0] === this) parent.#firstOfTurn ??= command;
    parent.submitted(command);
  }

  /** A turn ends with its first command, because commands can hold more room than they cost. */
  settled(command: object): void {
    const parent = this.parent;
    if (parent === undefined) return;
    if (parent.#firstOfTurn === command) {
      parent.#firstOfTurn = undefined;
      if (parent.waiting > this.waiting) parent.#passTurn();
    }
    parent.settled(command);
  }

  /** The leaf whose turn it is. Call it only while a flow waits. */
  next(): Share {
    const ring = this.#ring;
    while (ring.length > 0) {
      if (this.#leftInRound <= 0) {
        this.#leftInRound = ring.length;
        this.#allowedMs += QUANTUM_MS;
      }
      const child = ring[0]!;
      child.#dropDebt(this);
      if (child.waiting > 0 && child.#usedMs < this.#allowedMs) return child.next();
      this.#passTurn();
    }
    return this;
  }

  #passTurn(): void {
    const child = this.#ring.shift()!;
    this.#leftInRound--;
    this.#firstOfTurn = undefined;
    child.#isInRing = child.waiting > 0;
    if (child.#isInRing) this.#ring.push(child);
  }

  protected countWaiting(change: 1 | -1): void {
    const parent = this.parent;
    this.waiting += change;
    invariant(this.waiting >= 0, 'an empty lane is served');
    if (parent === undefined) return;
    this.#dropSavings(parent);
    if (!this.#isInRing) parent.#ring.push(this);
    this.#isInRing = true;
    parent.countWaiting(change);
  }

  /** The most that it can owe at this moment. */
  protected debtMsMax(): number {
    return this.#debtMsMax;
  }

  #dropDebt(parent: Share): void {
    if (this.#usedMs <= parent.#allowedMs) return;
    this.#usedMs = Math.min(this.#usedMs, parent.#allowedMs + this.debtMsMax());
  }

  /** An idle share repays its debt, but cannot save up. */
  #dropSavings(parent: Share): void {
    const savedMsMax = this.#isInRing ? SAVINGS_MS_MAX : QUANTUM_MS;
    this.#usedMs = Math.max(this.#usedMs, parent.#allowedMs - savedMsMax);
  }
}
