// Linearizable reads. All reads of one iteration share a read index, and one promise.
import type { Incarnation, Index, MemberId } from '@lockstep/model';
import type { Raft, Ready } from '@lockstep/raft';
import { NodeError } from './errors.ts';

const ROUNDS_MAX = 10_000;

class Round {
  readonly deadlineMs: number;
  readonly promise: Promise<void>;
  resolve!: () => void;
  reject!: (error: NodeError) => void;

  constructor(deadlineMs: number) {
    this.deadlineMs = deadlineMs;
    this.promise = new Promise((resolve, reject) => {
      this.resolve = resolve;
      this.reject = reject;
    });
  }
}

export class Reads {
  readonly #raft: Raft;
  readonly #member: MemberId;
  readonly #incarnation: Incarnation;
  /** The round that new reads join. Raft has not been asked for it yet. */
  #open: Round | undefined;
  /** Oldest first, by the counter of their context. */
  readonly #asked = new Map<number, Round>();
  /** Their read indexes were dropped, for lack of a leader. */
  readonly #dropped = new Set<Round>();
  readonly #confirmed = new Map<Round, Index>();
  #counter = 0;

  constructor(raft: Raft, member: MemberId, incarnation: Incarnation) {
    this.#raft = raft;
    this.#member = member;
    this.#incarnation = incarnation;
  }

  add(deadlineMs: number): Promise<void> {
    if (this.#asked.size + this.#dropped.size + this.#confirmed.size >= ROUNDS_MAX) {
      return Promise.reject(new NodeError('OVERLOADED', 'too many reads wait at this member'));
    }
    this.#open ??= new Round(deadlineMs);
    return this.#open.promise;
  }

  /** Asks Raft for the reads since the last call. */
  begin(): void {
    if (this.#open !== undefined) this.#ask(this.#open);
    this.#open = undefined;
  }

  retry(): void {
    if (this.#raft.leader === 0) return;
    for (const round of this.#dropped) this.#ask(round);
    this.#dropped.clear();
  }

  #ask(round: Round): void {
    const counter = ++this.#counter;
    this.#asked.set(counter, round);
    this.#raft.readIndex({ member: this.#member, incarnation: this.#incarnation, counter });
  }

  update({ readStates, readsDropped }: Ready): void {
    for (const { context, index } of readStates) {
      const round = this.#asked.get(context.counter);
      if (round !== undefined) this.#confirmed.set(round, index);
      this.#asked.delete(context.counter);
    }
    for (const { counter } of readsDropped) {
      const round = this.#asked.get(counter);
      if (round !== undefined) this.#dropped.add(round);
      this.#asked.delete(counter);
    }
  }

  finish(applied: Index): void {
    if (this.#confirmed.size === 0) return;
    for (const [round, index] of this.#confirmed) {
      if (index > applied) continue;
      this.#confirmed.delete(round);
      round.resolve();
    }
  }

  /** Fails the reads whose deadline is at or before `nowMs`. */
  expire(nowMs: number, error: () => NodeError): void {
    const fails = (round: Round): boolean => {
      if (round.deadlineMs <= nowMs) round.reject(error());
      return round.deadlineMs <= nowMs;
    };
    if (this.#open !== undefined && fails(this.#open)) this.#open = undefined;
    for (const [counter, round] of this.#asked) if (fails(round)) this.#asked.delete(counter);
    for (const round of this.#dropped) if (fails(round)) this.#dropped.delete(round);
    for (const round of this.#confirmed.keys()) if (fails(round)) this.#confirmed.delete(round);
  }
}
