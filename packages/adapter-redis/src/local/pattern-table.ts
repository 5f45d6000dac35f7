import { clientOn, countRefusal } from '@lockstep/listener';
import type { ByteString } from '@lockstep/model';
import { Matcher } from '../wire/glob.ts';
import type { PushReply } from '../wire/reply.ts';
import type { ListenerMatching } from './listener-matching.ts';

/** A message that the subscriber's own flow still has to match against its patterns. */
export interface Matching {
  readonly kind: 'matching';
  /** The size of the channel and the message. */
  readonly bytes: number;
  readonly steps: Iterator<PushReply | undefined, void>;
}

export interface PatternSubscriber {
  deliver(message: PushReply | Matching): void;
  destroy(): void;
}

/** Apply matches this many patterns of a subscriber. Its own flow matches the others. */
const SHARED_PATTERNS_MAX = 8;
/** About 0.1 ms. */
const SLICE_STEPS = 10_000;

interface ExtraPatterns {
  readonly patterns: Set<ByteString>;
  /** A copy for the messages that wait, so that later changes do not affect them. */
  list: readonly ByteString[] | undefined;
}

/** Routes messages by pattern. A subscriber with many patterns pays for matching them. */
export class PatternTable<S extends PatternSubscriber> {
  readonly #shared = new Map<ByteString, Set<S>>();
  readonly #sharedCounts = new Map<S, number>();
  readonly #extra = new Map<S, ExtraPatterns>();
  readonly #matching: ListenerMatching;

  constructor(matching: ListenerMatching) {
    this.#matching = matching;
  }

  get isEmpty(): boolean {
    return this.#shared.size === 0 && this.#extra.size === 0;
  }

  /** The subscriber must not have the pattern yet. */
  add(pattern: ByteString, subscriber: S): void {
    const count = this.#sharedCounts.get(subscriber) ?? 0;
    if (count < SHARED_PATTERNS_MAX) {
      this.#sharedCounts.set(subscriber, count + 1);
      this.#shared.set(pattern, (this.#shared.get(pattern) ?? new Set<S>()).add(subscriber));
      return;
    }
    const patterns = this.#extra.get(subscriber)?.patterns ?? new Set();
    this.#extra.set(subscriber, { patterns: patterns.add(pattern), list: undefined });
  }

  delete(pattern: ByteString, subscriber: S): void {
    const subscribers = this.#shared.get(pattern);
    if (subscribers?.delete(subscriber) === true) {
      if (subscribers.size === 0) this.#shared.delete(pattern);
      const count = this.#sharedCounts.get(subscriber)! - 1;
      if (count === 0) this.#sharedCounts.delete(subscriber);
      else this.#sharedCounts.set(subscriber, count);
      return;
    }
    const further = this.#extra.get(subscriber);
    if (further?.patterns.delete(pattern) !== true) return;
    further.list = undefined;
    if (further.patterns.size === 0) this.#extra.delete(subscriber);
  }

  publish(channel: ByteString, message: ByteString, accepts?: (subscriber: S) => boolean): void {
    for (const [pattern, subscribers] of this.#shared) {
      if (!this.#reaches(pattern, subscribers, channel)) continue;
      const push = pushOf(pattern, channel, message);
      for (const one of subscribers) if (accepts?.(one) ?? true) one.deliver(push);
    }
    for (const [one, further] of this.#extra) {
      if (accepts?.(one) === false) continue;
      further.list ??= [...further.patterns];
      const steps = matchAll(one, further.list, channel, message);
      one.deliver({ kind: 'matching', bytes: channel.length + message.length, steps });
    }
  }

  /** Matches a pattern once, on the budget of its oldest subscriber that can afford it. */
  #reaches(pattern: ByteString, subscribers: Set<S>, channel: ByteString): boolean {
    for (const payer of subscribers) {
      const matcher = this.#matching.of(payer);
      const fits = matcher.matches(pattern, channel);
      if (!matcher.isSpent) return fits;
    }
    return false;
  }
}

function pushOf(pattern: ByteString, channel: ByteString, message: ByteString): PushReply {
  return { kind: 'push', items: ['pmessage', pattern, channel, message] };
}

/** Closes a subscriber that uses up the budget of a message, which it would miss. */
function* matchAll(
  subscriber: PatternSubscriber,
  patterns: readonly ByteString[],
  channel: ByteString,
  message: ByteString,
): Generator<PushReply | undefined, void> {
  const matcher = new Matcher();
  let sliceEnd = SLICE_STEPS;
  for (const pattern of patterns) {
    const fits = matcher.matches(pattern, channel);
    if (matcher.isSpent) {
      countRefusal('redis-patterns', clientOn('redis'));
      return subscriber.destroy();
    }
    if (!fits && matcher.steps < sliceEnd) continue;
    sliceEnd = matcher.steps + SLICE_STEPS;
    yield fits ? pushOf(pattern, channel, message) : undefined;
  }
}
