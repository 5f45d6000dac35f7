import type { ByteString } from '@lockstep/model';
import type { TenantGate } from '@lockstep/tenants';
import type { ServerContext } from '../local/client-session.ts';
import type { PubSub, Subscriber, SubscriptionKind } from '../local/pubsub.ts';

/** Per step after the connection has closed. */
const DROPPED_MAX = 256;

/** The channels and patterns of one connection, kept in step with the member's table. */
export class Subscriptions {
  size = 0;
  readonly #pubsub: PubSub;
  readonly #gate: TenantGate;
  /** Kept, because a removed tenant has no id and no database. */
  #tenant: Subscriber['tenant'];
  readonly #subscriber: Subscriber;
  readonly #names: Record<SubscriptionKind, Set<ByteString>> = {
    channel: new Set(),
    pattern: new Set(),
    shard: new Set(),
  };

  constructor({ pubsub, gate }: ServerContext, subscriber: Subscriber) {
    this.#pubsub = pubsub;
    this.#gate = gate;
    this.#subscriber = subscriber;
  }

  get counts(): Record<SubscriptionKind, number> {
    const { channel, pattern, shard } = this.#names;
    return { channel: channel.size, pattern: pattern.size, shard: shard.size };
  }

  add(kind: SubscriptionKind, name: ByteString): void {
    if (this.size === 0) this.#tenant = this.#subscriber.tenant;
    if (!this.#names[kind].has(name)) {
      this.#charge(1, kind, name);
      this.size++;
    }
    this.#names[kind].add(name);
    this.#pubsub.of(this.#tenant?.database).subscribe(kind, name, this.#subscriber);
  }

  delete(kind: SubscriptionKind, name: ByteString): void {
    if (this.#names[kind].delete(name)) {
      this.size--;
      this.#charge(-1, kind, name);
    }
    this.#pubsub.of(this.#tenant?.database).unsubscribe(kind, name, this.#subscriber);
  }

  /** Call it while the name is not in its set. */
  #charge(sign: 1 | -1, kind: SubscriptionKind, name: ByteString): void {
    if (this.#tenant === undefined) return;
    this.#gate.shares.subscriptions.count(this.#tenant.id, sign, kind, name, this.size === 0);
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
