import type { ByteString, LockstepError, Sequence } from '@lockstep/model';
import type { Caller, CommandWaiter, ReadIndexWaiter } from '@lockstep/replica';
import type { CommandOutcome } from '@lockstep/state-machine';
import type { SessionCommand } from '../local/client-session.ts';
import type { Reply } from '../wire/reply.ts';
import type { HeldRun } from './held-run.ts';

export type Sent = readonly ByteString[] | Uint8Array;

export interface SlotBase {
  readonly spec: SessionCommand;
  readonly sizeBytes: number;
  /** CLIENT REPLY OFF or SKIP suppresses the reply. */
  readonly silent: boolean;
  /** CLIENT TRACKING remembers the keys that it reads. */
  readonly tracked: boolean;
  /** When the request arrived, on the monotonic clock. */
  readonly startedMs: number;
}

/** Placeholder for a request that is rejected before it has a command. */
export const NO_COMMAND: SessionCommand = {
  name: '',
  arity: 1,
  flags: [],
  keys: [0, 0, 0],
  summary: '',
};

/** One request in its connection's reply order. */
export class Slot implements SlotBase {
  readonly spec: SessionCommand;
  readonly sizeBytes: number;
  readonly silent: boolean;
  readonly tracked: boolean;
  readonly startedMs: number;
  /** Undefined until it is answered. */
  reply: Reply | undefined;
  /** Its reply confirms a change that the other members cannot see yet. */
  isWithheld = false;
  /** The command waited in a queue, so its duration says nothing about the member's speed. */
  hasWaited = false;

  constructor({ spec, sizeBytes, silent, tracked, startedMs }: SlotBase) {
    this.spec = spec;
    this.sizeBytes = sizeBytes;
    this.silent = silent;
    this.tracked = tracked;
    this.startedMs = startedMs;
  }

  /** The request's arguments or encoded command if still kept, otherwise only its name. */
  get sent(): Sent {
    return [this.spec.name];
  }
}

export interface SlotOwner {
  /** The client has closed at least its side of the connection. */
  readonly isGone: boolean;
  appliedLate(slot: LoggedSlot, outcome: CommandOutcome): void;
  skipped(slot: LoggedSlot): void;
  applied(slot: LoggedSlot, outcome: CommandOutcome): void;
  read(batch: ReadBatch, times: { readonly clusterMs: number; readonly wallMs: number }): void;
  failed(slots: readonly Slot[], error: LockstepError): void;
}

/** A command that goes through the log. */
export class LoggedSlot extends Slot implements Caller, CommandWaiter {
  readonly owner: SlotOwner;
  /** Kept only if the server needs the arguments again after apply. */
  readonly argv: readonly ByteString[] | undefined;
  readonly db: number;
  /** Set for EXEC only. */
  readonly held: HeldRun | undefined;
  /** The encoded command, kept for SLOWLOG until it is answered. */
  command: Uint8Array | undefined;
  sequence: Sequence = 0;
  arrival: Caller['arrival'];
  /** When it was first submitted, if it may block or open a lease. */
  submittedMs = 0;

  constructor(
    owner: SlotOwner,
    base: SlotBase,
    db: number,
    argv?: readonly ByteString[],
    held?: HeldRun,
  ) {
    super(base);
    this.owner = owner;
    this.db = db;
    this.argv = argv;
    this.held = held;
  }

  override get sent(): Sent {
    return this.held !== undefined || this.command === undefined ? super.sent : this.command;
  }

  get caller(): Caller {
    return this;
  }

  /** A wait that ended without the cluster has its reply before its result. */
  get isGone(): boolean {
    return this.owner.isGone || this.reply !== undefined;
  }

  get pipeline(): object | undefined {
    return this.owner.isGone ? this.owner : undefined;
  }

  appliedLate(outcome: CommandOutcome): void {
    this.owner.appliedLate(this, outcome);
  }

  skipped(): void {
    this.owner.skipped(this);
  }

  applied(outcome: CommandOutcome): void {
    this.owner.applied(this, outcome);
  }

  failed(error: LockstepError): void {
    this.owner.failed([this], error);
  }
}

/** A read that waits for a read index. */
export class ReadSlot extends Slot {
  readonly argv: readonly ByteString[];
  readonly db: number;

  constructor(base: SlotBase, argv: readonly ByteString[], db: number) {
    super(base);
    this.argv = argv;
    this.db = db;
  }

  override get sent(): Sent {
    return this.argv;
  }
}

/** Pipelined reads of one connection that share a read index. */
export class ReadBatch implements ReadIndexWaiter {
  readonly owner: SlotOwner;
  readonly slots: ReadSlot[] = [];

  constructor(owner: SlotOwner) {
    this.owner = owner;
  }

  reached(times: { readonly clusterMs: number; readonly wallMs: number }): void {
    this.owner.read(this, times);
  }

  failed(error: LockstepError): void {
    this.owner.failed(this.slots, error);
  }
}

export class SlotQueue {
  #slots: (Slot | undefined)[] = [];
  #head = 0;

  get length(): number {
    return this.#slots.length - this.#head;
  }

  get head(): Slot | undefined {
    return this.#slots[this.#head];
  }

  /** The oldest slot without a reply. Earlier slots are finished but not written yet. */
  get unanswered(): Slot | undefined {
    let at = this.#head;
    while (this.#slots[at]?.reply !== undefined) at++;
    return this.#slots[at];
  }

  toArray(): Slot[] {
    return this.#slots.slice(this.#head) as Slot[];
  }

  countAnswered(): number {
    return this.#slots.filter((slot) => slot?.reply !== undefined).length;
  }

  push(slot: Slot): void {
    this.#slots.push(slot);
  }

  shift(): void {
    this.#slots[this.#head++] = undefined;
    if (this.#head === this.#slots.length) {
      this.#slots = [];
      this.#head = 0;
    } else if (this.#head > 1024) {
      this.#slots.splice(0, this.#head);
      this.#head = 0;
    }
  }
}
