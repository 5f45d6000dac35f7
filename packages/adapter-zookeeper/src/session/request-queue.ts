import { clientOn, countRefusal } from '@lockstep/listener';
import type { LockstepError, Revision } from '@lockstep/model';
import type { Caller, CommandWaiter, ReadIndexWaiter } from '@lockstep/replica';
import type { CommandOutcome } from '@lockstep/state-machine';
import type { Request } from '../requests/codec.ts';
import { ErrorCode } from '../wire/errors.ts';

export interface Requester {
  readonly isOver: boolean;
  readonly hasHungUp: boolean;
  /** The request's command is applied, or its read index is reached. */
  settle(pending: Pending, result: unknown): void;
  close(): void;
}

const NO_AUTH = { error: ErrorCode.NoAuth };
const NO_SPACE = { error: ErrorCode.QuotaExceeded };

/** What the reply and the statistics need from a request's frame. */
export interface RequestHead {
  readonly xid: number;
  readonly type: number;
  readonly bytes: number;
  /** Monotonic time of its arrival. */
  readonly arrivedMs: number;
  /** The client's `heldMs` at its arrival. */
  readonly heldMs: number;
  readonly arrival?: Caller['arrival'];
}

/**
 * An unanswered request. It may wait for the log or a read index. A request that needs neither is
 * evaluated once all earlier requests of its connection are answered.
 */
export class Pending implements Caller, CommandWaiter, ReadIndexWaiter {
  readonly session: Requester;
  readonly head: RequestHead;
  readonly request: Request;
  readonly needs: 'log' | 'read-index' | undefined;
  /** The encoded command, until it is submitted. */
  command: Uint8Array | undefined;
  waiting: boolean;
  /** See `readCostOf`. Zero for a write. */
  readCost = 0;
  /** Set when the wait ends: the result, and the zxid at that point in the log. */
  result: unknown;
  zxid: Revision = 0;
  next: Pending | undefined;

  constructor(
    session: Requester,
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

  /** A client that closes its session wants that however late it comes. */
  get caller(): Caller | undefined {
    return this.request.kind === 'closeSession' ? undefined : this;
  }

  get arrival(): Caller['arrival'] {
    return this.head.arrival;
  }

  get outlivesIncarnation(): boolean {
    return true;
  }

  get isGone(): boolean {
    return this.session.isOver || this.session.hasHungUp;
  }

  get pipeline(): object {
    return this.session;
  }

  applied(outcome: CommandOutcome): void {
    if (outcome.kind === 'done') this.session.settle(this, outcome.result);
    else if (outcome.reason === 'no-space') this.session.settle(this, NO_SPACE);
    else if (outcome.reason === 'bridged') this.session.settle(this, NO_AUTH);
    else if (outcome.reason === 'denied') this.session.settle(this, NO_AUTH);
    else if (outcome.reason === 'budget') {
      countRefusal('transaction-steps', clientOn('zookeeper'));
      this.session.settle(this, { error: ErrorCode.ApiError });
    } else this.session.close();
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
  #head: Pending | undefined;
  #tail: Pending | undefined;
  /** The oldest request whose command is not submitted, or whose read index is not asked for. */
  #unstarted: Pending | undefined;
  #readIndexes = 0;
  count = 0;
  bytes = 0;
  writes = 0;
  readCost = 0;

  get isEmpty(): boolean {
    return this.#head === undefined;
  }

  /** Whether the oldest request can be answered. */
  get hasReady(): boolean {
    return this.#head !== undefined && !this.#head.waiting;
  }

  get oldest(): Pending | undefined {
    return this.#head;
  }

  /** The next request to start, unless it must be held back. */
  get startable(): Pending | undefined {
    const next = this.#unstarted;
    return next?.needs === 'log' && this.#readIndexes > 0 ? undefined : next;
  }

  push(pending: Pending): void {
    if (this.#tail === undefined) this.#head = pending;
    else this.#tail.next = pending;
    this.#tail = pending;
    this.#count(pending, 1);
    if (pending.needs !== undefined) this.#unstarted ??= pending;
  }

  /** Call it with `startable`, before starting that request. */
  markStarted(pending: Pending): void {
    if (pending.needs === 'read-index') this.#readIndexes++;
    let { next } = pending;
    while (next !== undefined && next.needs === undefined) next = next.next;
    this.#unstarted = next;
  }

  /** Removes and returns the oldest request. Call it only if `hasReady`. */
  shift(): Pending {
    const first = this.#head!;
    this.#head = first.next;
    if (first.next === undefined) this.#tail = undefined;
    this.#count(first, -1);
    if (first.needs === 'read-index') this.#readIndexes--;
    return first;
  }

  #count({ head, needs, readCost }: Pending, sign: number): void {
    this.count += sign;
    this.bytes += sign * head.bytes;
    this.readCost += sign * readCost;
    if (needs === 'log') this.writes += sign;
  }

  /** The number of started requests. They continue even if the connection closes. */
  startedCount(): number {
    let count = 0;
    for (let at = this.#head; at !== undefined && at !== this.#unstarted; at = at.next) {
      if (at.needs !== undefined) count++;
    }
    return count;
  }

  /** Returns the number of requests dropped. */
  clear(): number {
    const { count } = this;
    this.#head = this.#tail = this.#unstarted = undefined;
    this.#readIndexes = this.count = this.bytes = this.writes = this.readCost = 0;
    return count;
  }
}
