import type { Arrival, LockstepError, MemberId, Sequence } from '@lockstep/model';
import type { CommandOutcome } from '@lockstep/state-machine';
import type { Arrivals } from '../arrivals/arrivals.ts';

/** The part of a `Replica` that the scheduler uses. */
export interface Submitter {
  readonly member: MemberId;
  readonly applying?: Applying | undefined;
  readonly arrivals?: Arrivals | undefined;
  /** See `Flow.cleanUp`. */
  cleanUp(command: Uint8Array): void;
  submit(command: Uint8Array, waiter?: CommandWaiter, deferred?: boolean): Sequence;
  /** Sends the deferred commands now. */
  hurry(): void;
}

/** The transaction that is being applied, as the scheduler sees it. */
export interface Applying {
  /** How long it has taken so far, without the work that flows ran inside it. */
  ms(nowMs: number): number;
  /** The waiter of one of this member's commands, until it is called. */
  waiterOf(sequence: Sequence): CommandWaiter | undefined;
  /** Lets the event loop run before the next transaction. */
  endSlice?(): void;
}

/** The client that waits for a command. See docs/internals/late-requests.md. */
export interface Caller {
  /** From `Client.input`. Default: when the command is submitted. */
  readonly arrival?: Arrival | undefined;
  /** It has cancelled or disconnected. If false, it may still have given up. */
  readonly isGone: boolean;
  /** Although it has closed its side, it still accepts replies. */
  readonly isReading?: boolean | undefined;
  /** Its protocol's libraries give up without a sign, so `late-request-age` applies. */
  readonly timesOutSilently?: boolean | undefined;
  /** Shared by commands that are submitted in the order in which their client has sent them. */
  readonly connection?: object | undefined;
  /** When its `connection` last sent a request. If set, that one's commands time out together. */
  readonly lastSentMs?: number | undefined;
  /** Its connection has submitted another write before this command was answered. */
  readonly isFollowed?: boolean | undefined;
  /** Its command needs nothing that ends with the member's incarnation, so the next can send it. */
  readonly outlivesIncarnation?: boolean | undefined;
  /** Shared by one connection's commands, which apply without a hole once it has closed. */
  readonly pipeline?: object | undefined;
  /** Called if the command is applied after its waiter got UNKNOWN_OUTCOME. */
  readonly appliedLate?: ((outcome: CommandOutcome) => void) | undefined;
  /** Called instead if a snapshot covers the command, so that its outcome stays unknown. */
  skipped?(): void;
}

export interface CommandWaiter {
  /** With a caller, a command that was held up can fail with HELD_UP. */
  readonly caller?: Caller | undefined;
  /** Called if the command gets a sequence in a new incarnation. See `outlivesIncarnation`. */
  renumbered?(sequence: Sequence): void;
  /** Called when this member applies the command. */
  applied(outcome: CommandOutcome): void;
  /**
   * `error.outcome` is `failed` (never applied, now or later) or `unknown`. Never called from
   * inside `submit`.
   */
  failed(error: LockstepError): void;
  /** Replaces `failed` at a timeout. Returns what to call once the command is no longer pending. */
  timedOut?(error: LockstepError): (isApplied: boolean) => void;
}
