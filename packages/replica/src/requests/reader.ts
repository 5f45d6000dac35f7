import {
  type Incarnation,
  type Index,
  LIMITS,
  LockstepError,
  type MemberId,
  NONE,
  probe,
  withItem,
  withoutFirst,
} from '@lockstep/model';
import type { ReadContext, ReadState } from '@lockstep/raft';
import type { ReadIndexWaiter } from '../contract.ts';
import type { Engine } from '../engine.ts';

interface Read {
  readonly waiter: ReadIndexWaiter;
  readonly deadlineMs: number;
}

interface Times {
  readonly clusterMs: number;
  readonly wallMs: number;
}

/** A read index request in flight. */
interface Asked {
  readonly counter: number;
  reads: readonly Read[];
}

/** Reads whose index is known, waiting for apply to reach it. */
interface Reached {
  readonly index: Index;
  readonly times: Times;
  reads: readonly Read[];
}

const CONTEXTS_IN_FLIGHT_MAX = 8;

/**
 * Linearizable reads (thesis §6.4), completed in order. Reads of one iteration share one read
 * index, and a context is never reused, even on retry. A dropped read joins the next request in
 * flight. Without one, it is retried at the next tick or with the next leader, until it times out.
 */
export class Reader {
  readonly #member: MemberId;
  readonly #incarnation: Incarnation;
  #gathered: readonly Read[] = NONE;
  /** Oldest first. */
  #asked: readonly Asked[] = NONE;
  /** In the order of their indexes. */
  #reached: readonly Reached[] = NONE;
  /** The newest request was dropped, so the next waits for a tick or a leader. */
  #paused = false;
  #counter = 0;
  /** Apply has reached a read index at least once. */
  hasServed = false;

  /** `incarnation` keeps an answer to an earlier process from completing a read in this one. */
  constructor(member: MemberId, incarnation: Incarnation) {
    this.#member = member;
    this.#incarnation = incarnation;
  }

  get count(): number {
    let count = this.#gathered.length;
    for (const { reads } of this.#asked) count += reads.length;
    for (const { reads } of this.#reached) count += reads.length;
    return count;
  }

  /** The highest read index that apply has yet to reach, or 0. */
  get awaitedIndex(): Index {
    return this.#reached.at(-1)?.index ?? 0;
  }

  /** When the oldest read times out. */
  get firstDeadlineMs(): number {
    const reads = this.#reached[0]?.reads ?? this.#asked[0]?.reads ?? this.#gathered;
    return reads[0]?.deadlineMs ?? Number.POSITIVE_INFINITY;
  }

  /** False when too many wait. */
  add(waiter: ReadIndexWaiter, deadlineMs: number): boolean {
    if (this.#gathered.length >= LIMITS.memberCommandsPendingMax) return false;
    this.#gathered = withItem(this.#gathered, { waiter, deadlineMs });
    return true;
  }

  /** Requests one read index for the gathered reads, unless too many requests are open. */
  ask(engine: Engine): void {
    if (this.#paused || this.#gathered.length === 0) return;
    if (this.#asked.length >= CONTEXTS_IN_FLIGHT_MAX) return;
    const reads = this.#gathered;
    this.#gathered = NONE;
    const counter = ++this.#counter;
    this.#asked = withItem(this.#asked, { counter, reads });
    engine.readIndex({ member: this.#member, incarnation: this.#incarnation, counter });
  }

  /** The index is known; `times` are the leader's. */
  state({ context, index }: ReadState, times: Times): void {
    // Earlier requests are served too: this index is at least as new as they need.
    const count = this.#positionOf(context) + 1;
    const awaited = Math.max(index, this.awaitedIndex);
    for (let at = 0; at < count; at++) {
      const { reads } = this.#asked[at]!;
      this.#reached = withItem(this.#reached, { index: awaited, times, reads });
    }
    this.#asked = withoutFirst(this.#asked, count);
  }

  /** Called when Raft drops a request, because the leader was lost. */
  drop(context: ReadContext): void {
    const dropped = this.#asked[this.#positionOf(context)];
    if (dropped === undefined) return;
    this.#asked = this.#asked.filter((asked) => asked !== dropped);
    if (!this.#askAgain(dropped.reads, context.counter)) this.#paused = true;
  }

  /** Adds the reads to the first open request after `counter`. False if they need a new one. */
  #askAgain(reads: readonly Read[], counter: number): boolean {
    const next = this.#asked.find((asked) => asked.counter > counter);
    // Use concat, not spread: there may be more reads than a call takes arguments.
    if (next !== undefined) next.reads = reads.concat(next.reads);
    else this.#gathered = reads.concat(this.#gathered);
    return next !== undefined;
  }

  /** The request's position in `#asked`, or −1 if it is not open. */
  #positionOf({ member, incarnation, counter }: ReadContext): number {
    if (member !== this.#member || incarnation !== this.#incarnation) return -1;
    return this.#asked.findIndex((asked) => asked.counter === counter);
  }

  /** Completes the reads whose index is applied. */
  applied(index: Index): void {
    while (this.#reached.length > 0) {
      const next = this.#reached[0]!;
      if (next.index > index) return;
      this.#reached = withoutFirst(this.#reached, 1);
      this.hasServed = true;
      for (const { waiter } of next.reads) waiter.reached(next.times);
    }
  }

  /**
   * The former leader's read indexes may name entries that the new leader lacks. Those reads would
   * wait for unrelated writes, so they are asked again. Every open request is newer than they are.
   */
  leaderAppeared(commit: Index): void {
    this.#paused = false;
    const first = this.#reached.findIndex(({ index }) => index > commit);
    if (first < 0) return;
    probe('read above the commit index is asked again');
    const reads = this.#reached.slice(first).flatMap((reached) => reached.reads);
    this.#reached = this.#reached.slice(0, first);
    this.#askAgain(reads, 0);
  }

  tick(nowMs: number): void {
    this.#gathered = this.#expire(this.#gathered, nowMs);
    for (const asked of this.#asked) {
      asked.reads = this.#expire(asked.reads, nowMs);
      if (asked.reads.length === 0) this.#asked = this.#asked.filter((other) => other !== asked);
    }
    for (const reached of this.#reached) reached.reads = this.#expire(reached.reads, nowMs);
    this.#paused = false;
  }

  #expire(reads: readonly Read[], nowMs: number): readonly Read[] {
    // Avoid a copy when no read has timed out.
    if (reads.every((read) => read.deadlineMs > nowMs)) return reads;
    // Share one error: there may be very many reads, and each stack trace is costly.
    const error = new LockstepError('NO_LEADER');
    const left: Read[] = [];
    for (const read of reads) {
      if (read.deadlineMs > nowMs) left.push(read);
      else read.waiter.failed(error);
    }
    return left;
  }

  abandon(): void {
    const requests = [...this.#reached, ...this.#asked];
    const all = [...requests.map(({ reads }) => reads), this.#gathered];
    this.#gathered = NONE;
    this.#asked = NONE;
    this.#reached = NONE;
    const error = new LockstepError('STOPPING');
    for (const reads of all) for (const { waiter } of reads) waiter.failed(error);
  }
}
