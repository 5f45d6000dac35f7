import { type Clock, countLate, EMPTY_BYTES, LATE_MS, type LockstepError } from '@lockstep/model';
import type { Caller, CommandWaiter, Estimate, Flow } from '@lockstep/replica';
import type { CommandOutcome } from '@lockstep/state-machine';
import { CANCELLED, type Call, type Done, FAILED } from '../wire/call.ts';
import type { Write } from '../wire/connection.ts';
import { stopIfWrong } from '../wire/stop-if-wrong.ts';

export interface LateWaiter extends CommandWaiter, Pick<Caller, 'appliedLate'> {
  /** The command has left the scheduler, so a closed connection no longer drops it. */
  submitted?(): void;
  /** The command is useless once its call is cancelled, because a clean-up would undo it. */
  readonly endsWithCall?: boolean;
}

/** A call's command, from `EtcdServer.command` until its outcome. It makes the call the caller. */
export class CallWaiter implements Write, Caller, CommandWaiter {
  readonly call: Call;
  readonly kind: string;
  readonly #isRelease: boolean;
  readonly #clock: Clock;
  estimate: (() => Estimate) | undefined;
  arrival: Caller['arrival'];
  next: Write | undefined;
  #command!: Uint8Array;
  #waiter!: LateWaiter;
  #refused!: Done<never>;
  #isDeferred = false;

  constructor(call: Call, kind: string, isRelease: boolean, clock: Clock) {
    this.call = call;
    this.kind = kind;
    this.#isRelease = isRelease;
    this.#clock = clock;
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
    if (this.call.cancelled && !this.#outlivesCall()) {
      countLate('withdrawn');
      this.#refused(CANCELLED);
      return;
    }
    const command = this.#command;
    // A command that has timed out must not keep its bytes, or its request.
    this.#command = EMPTY_BYTES;
    this.estimate = undefined;
    this.#waiter.submitted?.();
    // After a wait in the scheduler, the call's handler is no longer there to catch it.
    try {
      flow.submit(command, this, this.#isDeferred);
    } catch (error) {
      this.#refused(FAILED);
      stopIfWrong(error);
    }
  }

  /**
   * A client that sends a write and exits expects it to be applied. After a long wait, only a
   * release is still wanted: other cancelled writes would add to an overload.
   */
  #outlivesCall(): boolean {
    if (this.#isRelease) return true;
    if (this.#waiter.endsWithCall === true || this.arrival === undefined) return false;
    return this.#clock.monotonicMs() - this.arrival.latestMs <= LATE_MS;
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
