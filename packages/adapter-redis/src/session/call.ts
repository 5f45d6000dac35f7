import type { ByteString, LockstepError, Sequence } from '@lockstep/model';
import type { Caller, CommandWaiter, ReadIndexWaiter } from '@lockstep/replica';
import type { CommandOutcome } from '@lockstep/state-machine';
import { noKeys } from '../commands/row.ts';
import type { SessionCommand } from '../local/client-session.ts';
import type { Reply } from '../wire/reply.ts';
import type { HeldRun } from './held-run.ts';
import type { Wait } from './wait.ts';

export type Sent = readonly ByteString[] | Uint8Array;

export interface CallBase {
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
  ...noKeys('closed'),
  categories: [],
  summary: '',
};

/** One request in its connection's reply order. */
export class Call implements CallBase {
  readonly spec: SessionCommand;
  readonly sizeBytes: number;
  readonly silent: boolean;
  readonly tracked: boolean;
  readonly startedMs: number;
  /** Undefined until it is answered. */
  reply: Reply | undefined;
  /** Its reply confirms a change that the other members cannot see yet. */
  isWithheld = false;
  /** Set for a command that may block. */
  wait: Wait | undefined;
  /** The call after it in its `CallQueue`. */
  next: Call | undefined;

  constructor({ spec, sizeBytes, silent, tracked, startedMs }: CallBase) {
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

export interface CallOwner {
  /** The client or this member has closed at least one side of the connection. */
  readonly isGone: boolean;
  readonly hasClientClosed: boolean;
  readonly isReading: boolean;
  readonly outlivesIncarnation: boolean;
  readonly lastSentMs: number;
  appliedLate(call: LoggedCall, outcome: CommandOutcome): void;
  skipped(call: LoggedCall): void;
  applied(call: LoggedCall, outcome: CommandOutcome): void;
  read(batch: ReadBatch, times: { readonly clusterMs: number; readonly wallMs: number }): void;
  failed(calls: readonly Call[], error: LockstepError): void;
}

/** A command that goes through the log. */
export class LoggedCall extends Call implements Caller, CommandWaiter {
  readonly owner: CallOwner;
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
  isFollowed = false;

  constructor(
    owner: CallOwner,
    base: CallBase,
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

  get isReading(): boolean {
    return this.reply === undefined && this.owner.isReading;
  }

  /** Redisson, Lettuce and ioredis keep the connection of a command that has timed out. */
  get timesOutSilently(): boolean {
    return true;
  }

  get connection(): object {
    return this.owner;
  }

  /** Later commands do not rely on a wait that has ended without the cluster. */
  get lastSentMs(): number | undefined {
    return this.reply === undefined ? this.owner.lastSentMs : undefined;
  }

  get outlivesIncarnation(): boolean {
    return this.owner.outlivesIncarnation;
  }

  renumbered(sequence: Sequence): void {
    this.sequence = sequence;
  }

  /** If the member closes, the client still wants its commands, so none is dropped for another. */
  get pipeline(): object | undefined {
    return this.owner.hasClientClosed ? this.owner : undefined;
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
export class ReadCall extends Call {
  readonly argv: readonly ByteString[];
  readonly db: number;

  constructor(base: CallBase, argv: readonly ByteString[], db: number) {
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
  readonly owner: CallOwner;
  readonly calls: ReadCall[] = [];

  constructor(owner: CallOwner) {
    this.owner = owner;
  }

  reached(times: { readonly clusterMs: number; readonly wallMs: number }): void {
    this.owner.read(this, times);
  }

  failed(error: LockstepError): void {
    this.owner.failed(this.calls, error);
  }
}

export class CallQueue {
  length = 0;
  head: Call | undefined;
  /** How many calls have left the queue. */
  shifted = 0;
  #last: Call | undefined;
  #unanswered: Call | undefined;
  #answered = 0;

  /** The oldest call without a reply. Earlier calls are finished but not written yet. */
  get unanswered(): Call | undefined {
    this.#passAnswered();
    return this.#unanswered;
  }

  /** How many calls precede `unanswered`, including those that have left the queue. */
  get answered(): number {
    this.#passAnswered();
    return this.#answered;
  }

  #passAnswered(): void {
    for (; this.#unanswered?.reply !== undefined; this.#answered++) {
      this.#unanswered = this.#unanswered.next;
    }
  }

  toArray(): Call[] {
    const calls: Call[] = [];
    for (let call = this.head; call !== undefined; call = call.next) calls.push(call);
    return calls;
  }

  countAnswered(): number {
    return this.toArray().filter((call) => call.reply !== undefined).length;
  }

  push(call: Call): void {
    if (this.#last === undefined) this.head = call;
    else this.#last.next = call;
    this.#last = call;
    this.#unanswered ??= call;
    this.length++;
  }

  shift(): void {
    this.#passAnswered();
    this.shifted++;
    const call = this.head!;
    this.head = call.next;
    call.next = undefined;
    if (--this.length === 0) this.#last = undefined;
  }
}
