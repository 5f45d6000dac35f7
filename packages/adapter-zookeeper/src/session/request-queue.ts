import type { LockstepError, Revision } from '@lockstep/model';
import type { CommandWaiter, ReadIndexWaiter } from '@lockstep/replica';
import type { CommandOutcome } from '@lockstep/state-machine';
import type { Request } from '../requests/codec.ts';
import { ErrorCode } from '../wire/errors.ts';
import type { Session } from './session.ts';

const NO_SPACE = { error: ErrorCode.QuotaExceeded };

/** What the reply and the statistics need from a request's frame. */
export interface RequestHead {
  readonly xid: number;
  readonly type: number;
  readonly bytes: number;
  /** Monotonic time of its arrival. */
  readonly arrivedMs: number;
}

/**
 * An unanswered request. It may wait for the log or a read index. A request that needs neither is
 * evaluated once all earlier requests of its connection are answered.
 */
export class Pending implements CommandWaiter, ReadIndexWaiter {
  readonly session: Session;
  readonly head: RequestHead;
  readonly request: Request;
  readonly needs: 'log' | 'read-index' | undefined;
  /** The encoded command, until it is submitted. */
  command: Uint8Array | undefined;
  waiting: boolean;
  /** Queued, but not started yet. */
  held = false;
  /** Set when the wait ends: the result, and the zxid at that point in the log. */
  result: unknown;
  zxid: Revision = 0;
  next: Pending | undefined;

  constructor(
    session: Session,
    head: RequestHead,
    request: Request,
    needs: 'log' | 'read-index' | undefined,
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

  /**
   * ZooKeeper has no error code for an unknown outcome. Closing the connection has that meaning,
   * and the client reconnects.
   */
  failed(_error: LockstepError): void {
    this.session.close();
  }
}

/**
 * The unanswered requests of one connection, oldest first.
 *
 * A write is held back while an earlier request waits for a read index. The log would not wait for
 * the read index, so a read between the two could otherwise see the later write.
 */
export class RequestQueue {
  /** Submits a request's command or asks for its read index. */
  readonly #start: (pending: Pending) => void;
  #head: Pending | undefined;
  #tail: Pending | undefined;
  #readIndexes = 0;
  #held = 0;
  count = 0;
  bytes = 0;

  constructor(start: (pending: Pending) => void) {
    this.#start = start;
  }

  get isEmpty(): boolean {
    return this.#head === undefined;
  }

  /** Appends a request, and starts it unless it must be held back. */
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
    return needs === 'log' && this.#readIndexes > 0;
  }

  #begin(pending: Pending): void {
    if (pending.needs === 'read-index') this.#readIndexes++;
    this.#start(pending);
  }

  /** Called after a read index arrived. Starts held requests, up to the next that must wait. */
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

  /** Whether any queued request needs the log or a read index. */
  get isWaiting(): boolean {
    for (let at = this.#head; at !== undefined; at = at.next)
      if (at.needs !== undefined) return true;
    return false;
  }

  /** Removes and returns the oldest request if it is ready for its reply. */
  shiftReady(): Pending | undefined {
    const first = this.#head;
    if (first === undefined || first.waiting) return undefined;
    this.#head = first.next;
    if (first.next === undefined) this.#tail = undefined;
    this.count--;
    this.bytes -= first.head.bytes;
    if (first.needs === 'read-index') this.#readIndexes--;
    return first;
  }

  /** The number of started requests. They continue even if the connection closes. */
  startedCount(): number {
    let count = 0;
    for (let at = this.#head; at !== undefined; at = at.next) {
      if (at.needs !== undefined && !at.held) count++;
    }
    return count;
  }

  /** Returns the number of requests dropped. */
  clear(): number {
    const { count } = this;
    this.#head = undefined;
    this.#tail = undefined;
    this.#readIndexes = 0;
    this.#held = 0;
    this.count = 0;
    this.bytes = 0;
    return count;
  }
}
