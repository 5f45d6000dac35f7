import {
  type Incarnation,
  type Index,
  LIMITS,
  LockstepError,
  type MemberId,
  probe,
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

/** Reads whose index is known, waiting for apply to reach it. */
interface Reached {
  readonly index: Index;
  readonly times: Times;
  readonly reads: readonly Read[];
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
  #gathered: Read[] = [];
  /** Read index requests in flight, by counter, oldest first. */
  readonly #asked = new Map<number, readonly Read[]>();
  /** In the order of their indexes. */
  #reached: Reached[] = [];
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
    for (const reads of this.#asked.values()) count += reads.length;
    for (const { reads } of this.#reached) count += reads.length;
    return count;
  }

  /** The highest read index that apply has yet to reach, or 0. */
  get awaitedIndex(): Index {
    return this.#reached.at(-1)?.index ?? 0;
  }

  /** When the oldest read times out. */
  get firstDeadlineMs(): number {
    const reads = this.#reached[0]?.reads ?? this.#asked.values().next().value ?? this.#gathered;
    return reads[0]?.deadlineMs ?? Number.POSITIVE_INFINITY;
  }

  /** False when too many wait. */
  add(waiter: ReadIndexWaiter, deadlineMs: number): boolean {
    if (this.#gathered.length >= LIMITS.memberCommandsPendingMax) return false;
    this.#gathered.push({ waiter, deadlineMs });
    return true;
  }

  /** Requests one read index for the gathered reads, unless too many requests are open. */
  ask(engine: Engine): void {
    if (this.#paused || this.#gathered.length === 0) return;
    if (this.#asked.size >= CONTEXTS_IN_FLIGHT_MAX) return;
    const reads = this.#gathered;
    this.#gathered = [];
    const counter = ++this.#counter;
    this.#asked.set(counter, reads);
    engine.readIndex({ member: this.#member, incarnation: this.#incarnation, counter });
  }

  /** The index is known; `times` are the leader's. */
  state({ context, index }: ReadState, times: Times): void {
    if (!this.#isOpen(context)) return;
    const last = this.#reached.at(-1)?.index ?? 0;
    // Earlier requests are served too: this index is at least as new as they need.
    for (const [counter, reads] of this.#asked) {
      if (counter > context.counter) return;
      this.#asked.delete(counter);
      this.#reached.push({ index: Math.max(index, last), times, reads });
    }
  }

  /** Called when Raft drops a request, because the leader was lost. */
  drop(context: ReadContext): void {
    if (!this.#isOpen(context)) return;
    const reads = this.#asked.get(context.counter)!;
    this.#asked.delete(context.counter);
    if (!this.#askAgain(reads, context.counter)) this.#paused = true;
  }

  /** Adds the reads to the first open request after `counter`. False if they need a new one. */
  #askAgain(reads: readonly Read[], counter: number): boolean {
    const next = [...this.#asked].find(([later]) => later > counter);
    // Use concat, not spread: there may be more reads than a call takes arguments.
    if (next !== undefined) this.#asked.set(next[0], reads.concat(next[1]));
    else this.#gathered = reads.concat(this.#gathered);
    return next !== undefined;
  }

  #isOpen({ member, incarnation, counter }: ReadContext): boolean {
    return member === this.#member && incarnation === this.#incarnation && this.#asked.has(counter);
  }

  /** Completes the reads whose index is applied. */
  applied(index: Index): void {
    for (let next = this.#reached[0]; next !== undefined; next = this.#reached[0]) {
      if (next.index > index) return;
      this.#reached.shift();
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
    const reads = this.#reached.splice(first).flatMap((reached) => reached.reads);
    this.#askAgain(reads, 0);
  }

  tick(nowMs: number): void {
    this.#gathered = this.#expire(this.#gathered, nowMs);
    for (const [counter, reads] of this.#asked) {
      const left = this.#expire(reads, nowMs);
      if (left.length === reads.length) continue;
      if (left.length === 0) this.#asked.delete(counter);
      else this.#asked.set(counter, left);
    }
    this.#reached = this.#reached.map((reached) => ({
      ...reached,
      reads: this.#expire(reached.reads, nowMs),
    }));
    this.#paused = false;
  }

  #expire<T extends readonly Read[]>(reads: T, nowMs: number): T | Read[] {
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
    const reached = this.#reached.map(({ reads }) => reads);
    const all = [...reached, ...this.#asked.values(), this.#gathered];
    this.#gathered = [];
    this.#asked.clear();
    this.#reached = [];
    const error = new LockstepError('STOPPING');
    for (const reads of all) for (const { waiter } of reads) waiter.failed(error);
  }
}
