import { REDIS_PROTOCOL, type RedisEvent } from '@lockstep/adapter-redis';
import type { World } from '../world.ts';
import type { History } from './history.ts';

/** A message younger than this may still be in flight to a slow reader. */
export const GRACE_US = 3_500_000;

export interface Subscription {
  readonly who: string;
  readonly channel: string;
  /** The channel's message count when the subscription was confirmed. */
  confirmedAt: number | undefined;
  /** Possible positions of the last received message. Equal texts make it ambiguous. */
  positions: readonly number[] | undefined;
}

/**
 * WatchOrdered, WatchUnique and WatchReliable for Redis. A subscriber receives a gapless run of the
 * channel's messages in log order, until its connection ends. The run starts no later than the
 * first message after the subscription was confirmed.
 */
export class Messages {
  readonly #world: World;
  readonly #channels = new Map<string, string[]>();
  /** When each channel's newest message was published. */
  readonly #saidUs = new Map<string, number>();
  received = 0;

  constructor(world: World, history: History) {
    this.#world = world;
    history.listeners.push({
      transaction: ({ events }) => {
        for (const event of events) {
          if (event.kind !== 'adapter' || event.protocol !== REDIS_PROTOCOL) continue;
          this.#said(event.payload as RedisEvent);
        }
      },
    });
  }

  subscribe(who: string, channel: string): Subscription {
    return { who, channel, confirmedAt: undefined, positions: undefined };
  }

  confirmed(subscription: Subscription): void {
    subscription.confirmedAt = this.#on(subscription.channel).length;
  }

  message(subscription: Subscription, text: string): void {
    this.received += 1;
    const { channel, positions, confirmedAt } = subscription;
    const said = this.#on(channel);
    if (confirmedAt === undefined) {
      this.#fail(subscription, `gets ${text} before its subscription is confirmed`);
      return;
    }
    if (positions === undefined) {
      const first: number[] = [];
      for (let at = 0; at < said.length && at <= confirmedAt; at++) {
        if (said[at] === text) first.push(at);
      }
      subscription.positions = first;
    } else {
      subscription.positions = positions.map((at) => at + 1).filter((at) => said[at] === text);
    }
    if (subscription.positions.length > 0) return;
    const expected = positions?.map((at) => said[at + 1]).join(' or ') ?? said[confirmedAt];
    this.#fail(subscription, `gets ${text}, due was ${expected ?? 'nothing'}`);
  }

  /** Call when the cluster is at rest: a connected subscriber must have received everything. */
  settled({ who, channel, confirmedAt, positions }: Subscription): void {
    const said = this.#on(channel).length;
    if (confirmedAt === undefined || confirmedAt === said) return;
    if (this.#world.nowUs - (this.#saidUs.get(channel) ?? 0) < GRACE_US) return;
    if (positions?.includes(said - 1) === true) return;
    const what = `${who} misses the last of ${said} messages of ${channel}`;
    this.#world.fail('WatchReliable', `${what}, has ${positions?.join(' or ') ?? 'none'}`);
  }

  #said(event: RedisEvent): void {
    if (event.kind === 'message' && !event.sharded) this.#say(event.channel, event.message);
    if (event.kind !== 'notification') return;
    const { db, key, keyspace, keyevent } = event;
    if (keyspace) this.#say(`__keyspace@${db}__:${key}`, event.event);
    if (keyevent) this.#say(`__keyevent@${db}__:${event.event}`, key);
  }

  #say(channel: string, text: string): void {
    this.#on(channel).push(text);
    this.#saidUs.set(channel, this.#world.nowUs);
  }

  #on(channel: string): string[] {
    const said = this.#channels.get(channel) ?? [];
    this.#channels.set(channel, said);
    return said;
  }

  #fail({ who, channel }: Subscription, what: string): void {
    this.#world.fail('WatchReliable', `${who}, subscribed to ${channel}, ${what}`);
  }
}
