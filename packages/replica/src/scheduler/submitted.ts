import { invariant, type LockstepError, type Sequence, takeWork, WORK } from '@lockstep/model';
import type { CommandOutcome } from '@lockstep/state-machine';
import type { Account, FlowHost } from './account.ts';
import type { Budget } from './budget.ts';
import { nextPeak } from './cost-classes.ts';
import type { Demand } from './demand.ts';
import type { Admission } from './next-request.ts';
import type { Caller, CommandWaiter } from './submitter.ts';

/** The nth command beyond the trusted number of its kind takes n times this part of the window. */
const UNTRUSTED_PART = 1 / 3;
/** This many bytes fill a window, because a link or a disk may be far slower than apply. */
const WINDOW_BYTES = 2 * 1024 * 1024;

/** What a command costs besides its apply: it is copied, checksummed, sent, stored and answered. */
export const overheadMs = (bytes: number): number => 0.03 + bytes / 100_000;

/**
 * A flow's command on its way through the log. It takes room and is charged its expected cost. When
 * it is applied, it frees the room, and the charge is corrected.
 */
export class Submitted implements CommandWaiter {
  /** The budget of the log in which it takes room. */
  readonly window: Budget | undefined;
  readonly expectedMs: number;
  readonly caller: Caller | undefined;
  sequence: Sequence = 0;
  readonly #host: FlowHost;
  readonly #admission: Admission;
  readonly #waiter: CommandWaiter | undefined;
  readonly #demand: Demand;
  readonly #bytes: number;
  readonly #atMs: number;
  /** The part of the log's window that this command occupies. */
  readonly #roomMs: number;

  constructor(
    host: FlowHost,
    admission: Admission,
    waiter: CommandWaiter | undefined,
    demand: Demand,
    bytes: number,
  ) {
    const { log, clock, commandSpacing } = host.scheduler;
    const { kind, lane } = demand;
    const isLong = demand.budget === commandSpacing;
    const window = isLong ? log.costly : demand.budget;
    const untrusted = Math.ceil(++kind.inFlight - kind.trusted);
    const part = Math.max(untrusted * UNTRUSTED_PART, bytes / WINDOW_BYTES);
    this.window = window;
    this.expectedMs = demand.expectedMs;
    this.caller = waiter?.caller;
    this.#host = host;
    this.#admission = admission;
    this.#waiter = waiter;
    this.#demand = demand;
    this.#bytes = bytes;
    this.#atMs = clock.monotonicMs();
    this.#roomMs = Math.max(demand.knownMs, part * (window?.limitMs ?? 0));
    if (isLong) commandSpacing.begin();
    admission.inFlight++;
    admission.inFlightMs += this.expectedMs;
    window?.use(this.#roomMs);
    lane?.charge(this.#chargedMs);
    const { turn } = admission;
    if (turn !== undefined) turn.commandsMs -= this.#roomMs;
    if (lane === turn?.lane) lane?.submitted(this);
  }

  get client(): Account {
    return this.#admission.client;
  }

  /** What its lane pays in advance. */
  get #chargedMs(): number {
    return Math.min(this.expectedMs, this.#roomMs);
  }

  renumbered(sequence: Sequence): void {
    this.sequence = sequence;
    this.#waiter?.renumbered?.(sequence);
  }

  applied(outcome: CommandOutcome): void {
    this.#settle();
    this.#freeRoom(true);
    this.#waiter?.applied(outcome);
    // The waiter's work is a part of the command's.
    this.#measure();
  }

  failed(error: LockstepError): void {
    this.#freeRoom(false);
    this.timedOut(error);
  }

  /** The log may still have the command, so it keeps its room. */
  timedOut(error: LockstepError): (isApplied: boolean) => void {
    this.#settle();
    this.#waiter?.failed(error);
    return (isApplied) => this.#freeRoom(isApplied);
  }

  #settle(): void {
    const admission = this.#admission;
    invariant(admission.inFlight > 0, 'a command is answered twice');
    this.#demand.lane?.settled(this);
    admission.inFlightMs = --admission.inFlight === 0 ? 0 : admission.inFlightMs - this.expectedMs;
    if (admission.inFlight === 0) admission.endPipeline();
  }

  #freeRoom(isApplied: boolean): void {
    const host = this.#host;
    const { scheduler } = host;
    this.window?.use(-this.#roomMs);
    this.#demand.kind.settled();
    if (this.#demand.budget === scheduler.commandSpacing)
      scheduler.commandSpacing.end(isApplied ? host.applyMs(scheduler.clock.monotonicMs()) : 0);
    if (scheduler.log.queue.waiting > 0) scheduler.wake();
  }

  #measure(): void {
    const { client } = this;
    const demand = this.#demand;
    const { scheduler } = this.#host;
    const nowMs = scheduler.clock.monotonicMs();
    const extraMs = overheadMs(this.#bytes);
    const tookMs = this.#host.applyMs(nowMs) + extraMs;
    const ms = takeWork() / WORK.ms;
    const excessMs = ms + extraMs - this.#chargedMs;
    // A new script gets no refund, because it kept other commands out of the window.
    if (!demand.isNewScript || excessMs > 0) demand.lane?.charge(excessMs);
    demand.kind.add(ms);
    client.recentMs = nextPeak(client.recentMs, ms);
    client.workMs += tookMs - overheadMs(0);
    scheduler.applied(this.window, this.#atMs, ms + extraMs, tookMs, nowMs);
    this.#host.answered(this.sequence);
  }
}
