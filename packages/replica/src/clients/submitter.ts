import type { LockstepError, MemberId, Sequence } from '@lockstep/model';
import type { CommandOutcome } from '@lockstep/state-machine';

/** The part of a `Replica` that the scheduler uses. */
export interface Submitter {
  readonly member: MemberId;
  readonly applying?: Applying | undefined;
  submit(command: Uint8Array, waiter?: CommandWaiter, unhurried?: boolean): Sequence;
  /** Sends the unhurried commands now. */
  hurry?(): void;
}

/** The transaction that is being applied, as the scheduler sees it. */
export interface Applying {
  /** How long it has taken so far, without the work that flows ran inside it. */
  ms(): number;
  /** The waiter of one of this member's commands, until it is called. */
  waiterOf(sequence: Sequence): CommandWaiter | undefined;
}

export interface CommandWaiter {
  /** Called when this member applies the command. */
  applied(outcome: CommandOutcome): void;
  /**
   * `error.outcome` is `failed` (never applied, now or later) or `unknown`. Never called from
   * inside `submit`.
   */
  failed(error: LockstepError): void;
}
