import { countLate, EMPTY_BYTES, type LockstepError } from '@lockstep/model';
import type { Caller, CommandWaiter, Estimate, Flow } from '@lockstep/replica';
import type { CommandOutcome } from '@lockstep/state-machine';
import { CANCELLED, type Call, type Done } from '../wire/call.ts';
import type { Write } from '../wire/connection.ts';

export interface LateWaiter extends CommandWaiter, Pick<Caller, 'appliedLate'> {
  /** The command has left the scheduler, so a closed connection no longer drops it. */
  submitted?(): void;
}

/** A call's command, from `EtcdServer.command` until its outcome. It makes the call the caller. */
export class CallWaiter implements Write, Caller, CommandWaiter {
  readonly call: Call;
  readonly kind: string;
  readonly #isRelease: boolean;
  estimate: (() => Estimate) | undefined;
  arrival: Caller['arrival'];
  next: Write | undefined;
  #command!: Uint8Array;
  #waiter!: LateWaiter;
  #refused!: Done<never>;
  #isDeferred = false;

  constructor(call: Call, kind: string, isRelease: boolean) {
    this.call = call;
    this.kind = kind;
    this.#isRelease = isRelease;
  }

  encoded(command: Uint8Array, waiter: LateWaiter, refused: Done<never>, deferred: boolean): void {
    this.#command = command;
    this.#waiter = waiter;
    this.#refused = refused;
    this.#isDeferred = deferred;
  }

  get bytes(): number {
    return this.#command.length;
  }

  start(flow: Flow): void {
    // A release is still wanted. Other cancelled writes only add to an overload.
    if (this.call.cancelled && !this.#isRelease) {
      countLate('withdrawn');
      this.#refused(CANCELLED);
      return;
    }
    const command = this.#command;
    // A command that has timed out must not keep its bytes, or its request.
    this.#command = EMPTY_BYTES;
    this.estimate = undefined;
    this.#waiter.submitted?.();
    flow.submit(command, this, this.#isDeferred);
  }

  get caller(): Caller {
    return this;
  }

  get appliedLate(): Caller['appliedLate'] {
    return this.#waiter.appliedLate;
  }

  get outlivesIncarnation(): boolean {
    return true;
  }

  get isGone(): boolean {
    return this.call.cancelled;
  }

  applied(outcome: CommandOutcome): void {
    this.#waiter.applied(outcome);
  }

  failed(error: LockstepError): void {
    this.#waiter.failed(error);
  }
}
