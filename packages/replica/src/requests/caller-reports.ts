// The origin's step for late requests. The model's late/rules.ts explains all steps.
import type { Incarnation, Sequence } from '@lockstep/model';
import { type Arrival, callerState, hasDeparted, LATE_MS, REPORT_MS } from '@lockstep/model';
import type { Caller } from '../contract.ts';
import { BROKEN, type Departures, type Doubt, isSameDoubt, NO_PIPELINE } from './departures.ts';
import type { PendingCommands } from './pending-commands.ts';

const AT_ONCE = 0;

export interface Circumstances {
  readonly nowMs: number;
  /** The option `late-request-age`. */
  readonly silentAgeMs: number;
  /** When this member was last frozen, cut off or slow to commit. */
  readonly disruptedMs: number;
}

/** The caller's connection, if the rule against holes applies to it. */
const closedPipelineOf = (caller: Caller | undefined): object | undefined =>
  caller?.isGone ? caller.pipeline : undefined;

/** Whether a later write would still be applied if this caller's command were dropped. */
export const wouldLeaveHole = (caller: Caller): boolean =>
  caller.isFollowed === true && closedPipelineOf(caller) === undefined;

const isKnown = (doubted: ReadonlyMap<Sequence, Doubt>, known: Departures): boolean =>
  [...doubted].every(([at, doubt]) => isSameDoubt(doubt, known.doubted.get(at)));

/** Watches the callers of this member's pending commands, and says what the leader must hear. */
export class CallerReports {
  /** Whether the last check found a late command whose caller has not departed. */
  hasLate = false;
  /**
   * When this member last replaced an incarnation whose lease had ended. It was away for seconds,
   * so it may have missed that the callers of earlier requests gave up. That doubt belongs to the
   * request, not to its command: an adapter may make a further attempt for the same request.
   */
  returnedMs = Number.NEGATIVE_INFINITY;
  readonly #pending: PendingCommands;
  /** Closed connections that have lost a command. */
  readonly #broken = new WeakSet<object>();
  /** Closed connections with a command that a newer value has replaced. */
  readonly #replaced = new WeakSet<object>();
  /** What the leader knows. Undefined if that is nothing, or if it may have missed something. */
  #reported: Departures | undefined;
  #checkDueMs = AT_ONCE;

  constructor(pending: PendingCommands) {
    this.#pending = pending;
  }

  /** The leader delays a closed connection's commands until it hears of the earlier ones. */
  get isUrgent(): boolean {
    return this.#checkDueMs === AT_ONCE && this.#reported !== undefined;
  }

  /** The leader must hear of a doubt before it gets the command. */
  submitted(caller: Caller | undefined, arrival: Arrival | undefined): void {
    const isOld = arrival !== undefined && arrival.earliestMs + LATE_MS < this.#checkDueMs;
    if (isOld || caller?.isGone || this.#predatesIncarnation(arrival)) this.checkAtOnce();
  }

  #predatesIncarnation(arrival: Arrival | undefined): boolean {
    return arrival !== undefined && arrival.latestMs <= this.returnedMs;
  }

  ended(sequence: Sequence): void {
    if (this.#reported?.doubted.has(sequence)) this.checkAtOnce();
  }

  /** A command of that caller was not applied. If it has closed, none of its later ones will be. */
  lost(caller: Caller | undefined): void {
    const pipeline = closedPipelineOf(caller);
    if (pipeline !== undefined) this.#broken.add(pipeline);
  }

  /**
   * A command of that caller was skipped, because a newer value has replaced its own. Apply stops
   * only a departed caller from building on that value. So the caller stays departed, even if it
   * now seems to be reading: a closed client does, when two replies leave before its reset arrives.
   */
  replaced(caller: Caller | undefined): void {
    const pipeline = closedPipelineOf(caller);
    if (pipeline !== undefined) this.#replaced.add(pipeline);
  }

  followsHole(caller: Caller): boolean {
    const pipeline = closedPipelineOf(caller);
    return pipeline !== undefined && this.#broken.has(pipeline);
  }

  forgetReport(): void {
    this.#reported = undefined;
  }

  checkAtOnce(): void {
    this.#checkDueMs = AT_ONCE;
  }

  isDue(nowMs: number): boolean {
    return nowMs >= this.#checkDueMs;
  }

  /** The report to send, unless the leader knows it already. */
  take(incarnation: Incarnation, circumstances: Circumstances): Departures | undefined {
    if (!this.isDue(circumstances.nowMs)) return undefined;
    this.#checkDueMs = circumstances.nowMs + REPORT_MS;
    const doubted = this.#check(circumstances);
    const known = this.#reported;
    this.#reported = doubted && { incarnation, doubted };
    if (known === undefined) return this.#reported;
    if (doubted === undefined) return { incarnation, doubted: new Map() };
    return isKnown(doubted, known) ? undefined : this.#reported;
  }

  /** Undefined if no caller is doubted. */
  #check({ nowMs, silentAgeMs, disruptedMs }: Circumstances): Map<Sequence, Doubt> | undefined {
    let doubted: Map<Sequence, Doubt> | undefined;
    /** Each closed connection's value of `Doubt.pipeline`. */
    let pipelines: Map<object | undefined, number> | undefined;
    this.hasLate = false;
    for (let sequence = this.#pending.first; sequence < this.#pending.next; sequence++) {
      const { caller, waiter, arrival, orderedBelow } = this.#pending.get(sequence)!;
      if (caller === undefined) continue;
      const ageMs = nowMs - arrival.earliestMs;
      // Without a waiter, it is past its deadline.
      const isGone = caller.isGone || waiter === undefined;
      const closed = closedPipelineOf(caller);
      const followsSkip = closed !== undefined && this.#replaced.has(closed);
      const state = callerState({
        ageMs,
        isGone,
        isReading: isGone && caller.isReading === true && !followsSkip,
        mayHaveLeftUnseen:
          this.#predatesIncarnation(arrival) ||
          (caller.timesOutSilently === true && ageMs >= silentAgeMs),
        hasMetFault: arrival.earliestMs <= disruptedMs,
        wouldLeaveHole: wouldLeaveHole(caller),
      });
      this.hasLate ||= !hasDeparted(state) && ageMs > LATE_MS;
      if (closed !== undefined && !pipelines?.has(closed)) {
        pipelines ??= new Map();
        if (this.#broken.has(closed)) pipelines.set(closed, BROKEN);
        else if (state !== 'waiting') pipelines.set(closed, sequence);
      }
      const pipeline = pipelines?.get(closed) ?? NO_PIPELINE;
      if (state === 'waiting' && pipeline === NO_PIPELINE) continue;
      // However young a command is, it must not be applied after a hole.
      doubted ??= new Map();
      doubted.set(sequence, {
        state: state === 'waiting' ? 'doubted' : state,
        pipeline,
        orderedBelow,
        followsSkip,
      });
    }
    return doubted;
  }
}
