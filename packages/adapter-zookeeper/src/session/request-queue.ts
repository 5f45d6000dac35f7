import type { LockstepError, Revision } from '@lockstep/model';
import type { BarrierWaiter, CommandWaiter } from '@lockstep/replica';
import type { CommandOutcome } from '@lockstep/state-machine';
import type { Request } from '../requests/codec.ts';
import { ErrorCode } from '../wire/errors.ts';
import type { Session } from './session.ts';

const NO_SPACE = { error: ErrorCode.QuotaExceeded };

/** A request as it came: what its reply needs of the frame. */
export interface RequestHead {
  readonly xid: number;
  readonly type: number;
  readonly bytes: number;
  /** Monotonic time of its arrival. */
  readonly arrivedMs: number;
}

/**
 * A request in its connection's order. Waits while the log, or the barrier it needs, has not
 * answered; those without an own wait are evaluated when everything before them is answered.
 */
export class Pending implements CommandWaiter, BarrierWaiter {
  readonly session: Session;
  readonly head: RequestHead;
  readonly request: Request;
  /** What it waits for itself. */
  readonly needs: 'log' | 'barrier' | undefined;
  /** Its command, until it is handed to the log. */
  command: Uint8Array | undefined;
  waiting: boolean;
  /** Waits, but was not handed on yet. */
  held = false;
  /** Set when the log answered: its result, and the zxid at its place in the log. */
  result: unknown;
  zxid: Revision = 0;
  next: Pending | undefined;

  constructor(
    session: Session,
    head: RequestHead,
    request: Request,
    needs: 'log' | 'barrier' | undefined,
  ) {
    this.session = session;
    this.head = head;
    this.request = request;
    this.needs = needs;
    this.waiting = needs !== undefined;
  }

  applied(outcome: CommandOutcome): void {
    if (outcome.kind === 'done') this.session.settle(this, outcome.result);
    else if (outcome.reason === 'no-space') this.session.settle(this, NO_SPACE);
    else if (outcome.reason === 'bridged') this.session.settle(this, { error: ErrorCode.NoAuth });
    else if (outcome.reason === 'budget') this.session.settle(this, { error: ErrorCode.ApiError });
    else this.session.close();
  }

  reached(): void {
    this.session.settle(this, undefined);
  }

  /** Failed or unknown: either way the client must ask again elsewhere, as after any lost
   * connection; no error code of the protocol says as much. */
  failed(_error: LockstepError): void {
    this.session.close();
  }
}

/**
 * Requests of one connection that are not answered yet, oldest first.
 *
 * Writes behind an unfinished barrier are kept back: a read between the two must not see a write
 * that comes after it, and the log would not wait for the barrier.
 */
export class RequestQueue {
  /** Starts a request: gives it to the log or asks for its barrier. */
  readonly #start: (pending: Pending) => void;
  #head: Pending | undefined;
  #tail: Pending | undefined;
  #barriers = 0;
  #held = 0;
  count = 0;
  bytes = 0;

  constructor(start: (pending: Pending) => void) {
    this.#start = start;
  }

  get isEmpty(): boolean {
    return this.#head === undefined;
  }

  /** Takes a request in, and starts it unless it must wait behind a barrier first. */
  push(pending: Pending): void {
    if (this.#tail === undefined) this.#head = pending;
    else this.#tail.next = pending;
    this.#tail = pending;
    this.count++;
    this.bytes += pending.head.bytes;
    if (pending.needs === undefined) return;
    pending.held = this.#held > 0 || this.#mustWait(pending);
    if (pending.held) this.#held++;
    else this.#begin(pending);
  }

  #mustWait({ needs }: Pending): boolean {
    return needs === 'log' && this.#barriers > 0;
  }

  #begin(pending: Pending): void {
    if (pending.needs === 'barrier') this.#barriers++;
    this.#start(pending);
  }

  /** A barrier was answered: on with what was kept back, up to the next that must wait. */
  release(): void {
    let at = this.#head;
    while (this.#held > 0 && at !== undefined) {
      if (at.held) {
        if (this.#mustWait(at)) return;
        at.held = false;
        this.#held--;
        this.#begin(at);
      }
      at = at.next;
    }
  }

  /** Whether a request is still in the log or at a barrier, or has yet to go there. */
  get isWaiting(): boolean {
    for (let at = this.#head; at !== undefined; at = at.next)
      if (at.needs !== undefined) return true;
    return false;
  }

  /** Takes out the oldest if its turn to be answered has come. */
  shiftReady(): Pending | undefined {
    const first = this.#head;
    if (first === undefined || first.waiting) return undefined;
    this.#head = first.next;
    if (first.next === undefined) this.#tail = undefined;
    this.count--;
    this.bytes -= first.head.bytes;
    if (first.needs === 'barrier') this.#barriers--;
    return first;
  }

  /** How many were handed on, and so are carried out whatever becomes of the connection. */
  startedCount(): number {
    let count = 0;
    for (let at = this.#head; at !== undefined; at = at.next) {
      if (at.needs !== undefined && !at.held) count++;
    }
    return count;
  }

  /** Forgets all; returns how many there were. */
  clear(): number {
    const { count } = this;
    this.#head = undefined;
    this.#tail = undefined;
    this.#barriers = 0;
    this.#held = 0;
    this.count = 0;
    this.bytes = 0;
    return count;
  }
}
