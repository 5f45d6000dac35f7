import {
  type Index,
  invariant,
  type MemberId,
  NONE,
  probe,
  withItem,
  withoutFirst,
} from '@lockstep/model';
import type { ReadContext } from './contract.ts';
import { RULES } from './rules.ts';

export interface PendingRead {
  readonly context: ReadContext;
  readonly from: MemberId;
  /** The highest index that any member could have committed when the read arrived. */
  readonly index: Index;
  readonly round: number;
}

/**
 * Linearizable reads on the leader (thesis §6.4). All reads of one `Ready` share a round. A quorum
 * that confirms a round sent after they arrived proves that no newer leader existed then. The
 * counter belongs to one term and is never taken from a request, so that a retried or delayed
 * message can confirm nothing new.
 */
export class LeaderReads {
  /** Newest round; messages carry it. */
  round = 0;
  /** The newest round accepts reads until the next `Ready`. */
  open = false;
  #waiting: readonly PendingRead[] = NONE;
  /** Reads that came before the first commit of the term: held, not dropped. */
  #held: { context: ReadContext; from: MemberId }[] = [];

  get waiting(): boolean {
    return this.#waiting.length > 0;
  }

  hold(context: ReadContext, from: MemberId): void {
    this.#held.push({ context, from });
  }

  add(context: ReadContext, from: MemberId, index: Index): void {
    const previous = this.#waiting.at(-1)?.index ?? 0;
    invariant(index >= previous, () => `read index goes back from ${previous} to ${index}`);
    if (!this.open) {
      this.open = true;
      this.round++;
    }
    this.#waiting = withItem(this.#waiting, { context, from, index, round: this.round });
  }

  /** The term has its first commit: held reads join the present round. */
  release(index: Index): void {
    for (const read of this.#held) this.add(read.context, read.from, index);
    this.#held = [];
  }

  /** Takes the reads that a quorum's confirmation of `round` answers. */
  confirmed(round: number): readonly PendingRead[] {
    let count = 0;
    while (count < this.#waiting.length && this.#waiting[count]!.round <= round) count++;
    if (count === 0) return NONE;
    const confirmed = this.#waiting.slice(0, count);
    this.#waiting = withoutFirst(this.#waiting, count);
    return confirmed;
  }

  /** Leadership ended: gives back everything that was not answered. */
  takeAll(): readonly { readonly context: ReadContext; readonly from: MemberId }[] {
    const all = [...this.#waiting, ...this.#held];
    this.#waiting = NONE;
    this.#held = [];
    return all;
  }
}

/** Reads that this member forwarded to its leader; each ends exactly once. */
export class ForwardedReads {
  #waiting = new Map<number, { context: ReadContext; age: number }>();

  get size(): number {
    return this.#waiting.size;
  }

  add(context: ReadContext): void {
    const { counter } = context;
    invariant(
      !this.#waiting.has(counter),
      () => `read context ${counter} is used twice: ${RULES.readContext}`,
    );
    this.#waiting.set(counter, { context, age: 0 });
  }

  /** Ends the read of that context; undefined when it is unknown or already ended. */
  take(context: ReadContext): ReadContext | undefined {
    const found = this.#waiting.get(context.counter)?.context;
    if (found === undefined || found.incarnation !== context.incarnation) return undefined;
    if (found.member !== context.member) return undefined;
    this.#waiting.delete(context.counter);
    return found;
  }

  /** One tick: takes the reads older than `ticksMax`, whose messages must have been lost. */
  expire(ticksMax: number): readonly ReadContext[] {
    if (this.#waiting.size === 0) return [];
    const expired: ReadContext[] = [];
    for (const read of this.#waiting.values()) {
      if (++read.age > ticksMax) expired.push(read.context);
    }
    if (expired.length > 0) probe('forwarded read went unanswered');
    for (const context of expired) this.#waiting.delete(context.counter);
    return expired;
  }

  takeAll(): readonly ReadContext[] {
    const all = [...this.#waiting.values()].map((read) => read.context);
    this.#waiting.clear();
    return all;
  }
}
