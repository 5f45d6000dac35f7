import type { ByteString } from '@lockstep/model';
import type { PubSub, Subscriber, SubscriptionKind } from '../local/pubsub.ts';

/** Per step after the connection has closed. */
const DROPPED_MAX = 256;

/** The channels and patterns of one connection, kept in step with the member's table. */
export class Subscriptions {
  readonly #pubsub: PubSub;
  /** Kept, because a removed tenant has no database. */
  #database: number | undefined;
  readonly #subscriber: Subscriber;
  readonly #names: Record<SubscriptionKind, Set<ByteString>> = {
    channel: new Set(),
    pattern: new Set(),
    shard: new Set(),
  };

  constructor(pubsub: PubSub, subscriber: Subscriber) {
    this.#pubsub = pubsub;
    this.#subscriber = subscriber;
  }

  get size(): number {
    const { channel, pattern, shard } = this.#names;
    return channel.size + pattern.size + shard.size;
  }

  get counts(): Record<SubscriptionKind, number> {
    const { channel, pattern, shard } = this.#names;
    return { channel: channel.size, pattern: pattern.size, shard: shard.size };
  }

  add(kind: SubscriptionKind, name: ByteString): void {
    if (this.size === 0) this.#database = this.#subscriber.tenant?.database;
    this.#names[kind].add(name);
    this.#pubsub.of(this.#database).subscribe(kind, name, this.#subscriber);
  }

  delete(kind: SubscriptionKind, name: ByteString): void {
    this.#names[kind].delete(name);
    this.#pubsub.of(this.#database).unsubscribe(kind, name, this.#subscriber);
  }

  /** In the order of subscription. */
  names(kind: SubscriptionKind): ByteString[] {
    return [...this.#names[kind]];
  }

  /** Removes up to `count` subscriptions. Returns true if some are left. */
  dropSome(count = DROPPED_MAX): boolean {
    let left = count;
    for (const kind of ['channel', 'pattern', 'shard'] as const) {
      for (const name of this.#names[kind]) {
        if (left-- === 0) return true;
        this.delete(kind, name);
      }
    }
    return false;
  }
}
