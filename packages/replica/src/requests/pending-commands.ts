import type { Arrival } from '@lockstep/model';
import { EMPTY_BYTES, invariant, type Sequence } from '@lockstep/model';
import type { Caller, CommandWaiter } from '../contract.ts';

/** A command of this member that has a sequence and is not yet known to be applied. */
export interface PendingCommand {
  readonly sequence: Sequence;
  /** Emptied if it times out or is withdrawn. The sequence must still be sent, to leave no gap. */
  command: Uint8Array;
  /** Undefined if there was no waiter, or it was already answered. */
  waiter: CommandWaiter | undefined;
  /** From `CommandWaiter.timedOut`. */
  ended: ((isApplied: boolean) => void) | undefined;
  /** Undefined for the member's own commands. */
  readonly caller: Caller | undefined;
  readonly arrival: Arrival;
  /** See `Doubt.orderedBelow`. */
  readonly orderedBelow: Sequence;
  /** Monotonic time at which the request times out. */
  readonly deadlineMs: number;
  /** True once any leader may have a copy with its body: the outcome is then unknown. */
  isSent: boolean;
}

export const NEVER_LATE: Arrival = { earliestMs: Number.POSITIVE_INFINITY, latestMs: 0, index: 0 };

/**
 * This member's unapplied commands, in a ring indexed by sequence. Sequences have no gaps and apply
 * in order, so commands also leave in order.
 */
export class PendingCommands {
  #slots: (PendingCommand | undefined)[] = new Array(1024);
  #mask = 1023;
  #first: Sequence = 1;
  #next: Sequence = 1;
  #bytes = 0;
  #submitted = 0;
  /** For each connection: how many of all submitted commands precede its next request. */
  readonly #ordered = new WeakMap<object, number>();

  /** The number of commands so far, in all incarnations. */
  get submitted(): number {
    return this.#submitted;
  }

  /** Lowest sequence not yet applied. Equals `next` when nothing is pending. */
  get first(): Sequence {
    return this.#first;
  }

  get next(): Sequence {
    return this.#next;
  }

  get count(): number {
    return this.#next - this.#first;
  }

  /** Bytes of the bodies kept for resending. */
  get bytes(): number {
    return this.#bytes;
  }

  push(
    command: Uint8Array,
    waiter: CommandWaiter | undefined,
    deadlineMs: number,
    arrival = NEVER_LATE,
  ): Sequence {
    if (this.count === this.#slots.length) this.#grow();
    const sequence = this.#next++;
    const caller = waiter?.caller;
    const overtakers = this.#countOvertakers(caller?.connection, arrival);
    this.#submitted++;
    this.#slots[sequence & this.#mask] = {
      sequence,
      command,
      waiter,
      ended: undefined,
      caller,
      orderedBelow: Math.max(0, sequence - overtakers),
      arrival,
      deadlineMs,
      isSent: false,
    };
    this.#bytes += command.length;
    return sequence;
  }

  /**
   * How many of the last commands may belong to later requests than this one. Those that were
   * submitted before it arrived do not. Nor do its own connection's that follow them directly.
   */
  #countOvertakers(connection: object | undefined, arrival: Arrival): number {
    if (connection === undefined) return this.#submitted;
    const ordered = Math.max(arrival.submitted ?? 0, this.#ordered.get(connection) ?? 0);
    if (ordered === this.#submitted) this.#ordered.set(connection, ordered + 1);
    return this.#submitted - ordered;
  }

  get(sequence: Sequence): PendingCommand | undefined {
    if (sequence < this.#first || sequence >= this.#next) return undefined;
    return this.#slots[sequence & this.#mask];
  }

  /** Removes the oldest command, once its sequence has been applied or skipped. */
  shift(isApplied = false): PendingCommand {
    const at = this.#first & this.#mask;
    const pending = this.#slots[at];
    invariant(pending !== undefined, () => `no pending command ${this.#first} of ${this.#next}`);
    this.#slots[at] = undefined;
    this.#first++;
    this.#bytes -= pending.command.length;
    invariant(this.count > 0 || this.#bytes === 0, 'an empty queue of commands counts bytes');
    pending.ended?.(isApplied);
    return pending;
  }

  /** Drops the body of a command that must not be sent any more. */
  empty(pending: PendingCommand): void {
    invariant(this.get(pending.sequence) === pending, 'a command is withdrawn after its apply');
    this.#bytes -= pending.command.length;
    pending.command = EMPTY_BYTES;
  }

  /** Restarts at 1 for a new incarnation. Returns the pending commands, oldest first. */
  reset(): PendingCommand[] {
    const left: PendingCommand[] = [];
    while (this.count > 0) left.push(this.shift());
    this.#first = 1;
    this.#next = 1;
    return left;
  }

  #grow(): void {
    const bigger: (PendingCommand | undefined)[] = new Array(this.#slots.length * 2);
    const mask = bigger.length - 1;
    for (let sequence = this.#first; sequence < this.#next; sequence++) {
      bigger[sequence & mask] = this.#slots[sequence & this.#mask];
    }
    this.#slots = bigger;
    this.#mask = mask;
  }
}
