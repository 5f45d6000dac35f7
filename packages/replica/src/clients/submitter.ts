import type { LockstepError, MemberId, Sequence } from '@lockstep/model';
import type { Arrival } from '@lockstep/model/internal';
import type { CommandOutcome } from '@lockstep/state-machine';
import type { Arrivals } from './arrivals.ts';

/** The part of a `Replica` that the scheduler uses. */
export interface Submitter {
  readonly member: MemberId;
  readonly applying?: Applying | undefined;
  readonly arrivals?: Arrivals | undefined;
  /** See `Flow.cleanUp`. */
  cleanUp?(command: Uint8Array): void;
  submit(command: Uint8Array, waiter?: CommandWaiter, deferred?: boolean): Sequence;
  /** Sends the deferred commands now. */
  hurry?(): void;
}

/** The transaction that is being applied, as the scheduler sees it. */
export interface Applying {
  /** How long it has taken so far, without the work that flows ran inside it. */
  ms(): number;
  /** The waiter of one of this member's commands, until it is called. */
  waiterOf(sequence: Sequence): CommandWaiter | undefined;
}

/** The client that waits for a command. See docs/internals/late-requests.md. */
export interface Caller {
  /** From `Client.input`. Default: when the command is submitted. */
  readonly arrival?: Arrival | undefined;
  /** It has cancelled or disconnected. If false, it may still have given up. */
  readonly isGone: boolean;
  /** It can get no lock, permit or job, so feature level 6 need not withdraw it. */
  readonly takesNothing?: boolean | undefined;
  /** Its wait for the scheduler makes it late, even on a healthy member. */
  readonly countsWait?: boolean | undefined;
  /** Shared by commands that must apply without a gap, such as those of one connection. */
  readonly pipeline?: object | undefined;
  /** Called if the command is applied after its waiter got UNKNOWN_OUTCOME. */
  readonly appliedLate?: ((outcome: CommandOutcome) => void) | undefined;
  /** Called instead if a snapshot covers the command, so that its outcome stays unknown. */
  skipped?(): void;
}

export interface CommandWaiter {
  /** With a caller, a command that was held up can fail with HELD_UP. */
  readonly caller?: Caller | undefined;
  /** Called when this member applies the command. */
  applied(outcome: CommandOutcome): void;
  /**
   * `error.outcome` is `failed` (never applied, now or later) or `unknown`. Never called from
   * inside `submit`.
   */
  failed(error: LockstepError): void;
}
