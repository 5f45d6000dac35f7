import type { LockstepError, Sequence } from '@lockstep/model';
import type { CommandOutcome } from '@lockstep/state-machine';
import type { Budget } from './budget.ts';
import type { Demand } from './demand.ts';
import type { Flow } from './flow.ts';
import type { Caller, CommandWaiter } from './submitter.ts';

/** A flow's command on its way through the log. */
export class Submitted implements CommandWaiter {
  readonly flow: Flow;
  readonly demand: Demand;
  /** The budget of the log in which it takes room. */
  readonly window: Budget | undefined;
  readonly bytes: number;
  readonly expectedMs: number;
  readonly atMs: number;
  sequence: Sequence = 0;
  /** The part of the log's window that this command occupies. */
  roomMs = 0;
  /** What its lane has paid in advance: the expected cost, but no more than its room. */
  chargedMs = 0;
  readonly #waiter: CommandWaiter | undefined;

  constructor(
    flow: Flow,
    waiter: CommandWaiter | undefined,
    demand: Demand,
    window: Budget | undefined,
    bytes: number,
    atMs: number,
  ) {
    this.flow = flow;
    this.demand = demand;
    this.window = window;
    this.bytes = bytes;
    this.expectedMs = demand.expectedMs;
    this.atMs = atMs;
    this.#waiter = waiter;
  }

  get caller(): Caller | undefined {
    return this.#waiter?.caller;
  }

  renumbered(sequence: Sequence): void {
    this.sequence = sequence;
    this.#waiter?.renumbered?.(sequence);
  }

  applied(outcome: CommandOutcome): void {
    this.flow.settled(this);
    this.flow.freeRoom(this, true);
    this.#waiter?.applied(outcome);
    this.flow.measured(this);
  }

  failed(error: LockstepError): void {
    this.flow.freeRoom(this, false);
    this.timedOut(error);
  }

  /** The log may still have the command, so it keeps its room. */
  timedOut(error: LockstepError): (isApplied: boolean) => void {
    this.flow.settled(this);
    this.#waiter?.failed(error);
    return (isApplied) => this.flow.freeRoom(this, isApplied);
  }
}
