import type { LockstepError } from '@lockstep/model';
import type { Caller, CommandWaiter } from '@lockstep/replica';
import type { CommandOutcome } from '@lockstep/state-machine';
import type { Call } from '../wire/call.ts';

export interface LateWaiter extends CommandWaiter, Pick<Caller, 'appliedLate'> {
  /** The command has left the scheduler, so a closed connection no longer drops it. */
  submitted?(): void;
}

/** Makes a call the caller of its command. */
export class CallWaiter implements Caller, CommandWaiter {
  readonly caller: Caller = this;
  readonly arrival: Caller['arrival'];
  readonly appliedLate: Caller['appliedLate'];
  takesNothing = false;
  readonly #call: Call;
  readonly #waiter: CommandWaiter;

  constructor(call: Call, arrival: Caller['arrival'], waiter: LateWaiter) {
    this.#call = call;
    this.arrival = arrival;
    this.appliedLate = waiter.appliedLate;
    this.#waiter = waiter;
  }

  get outlivesIncarnation(): boolean {
    return true;
  }

  get isGone(): boolean {
    return this.#call.cancelled;
  }

  applied(outcome: CommandOutcome): void {
    this.#waiter.applied(outcome);
  }

  failed(error: LockstepError): void {
    this.#waiter.failed(error);
  }
}
