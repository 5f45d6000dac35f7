import type { ByteString, MemberId } from '@lockstep/model';
import type { Tenant } from '@lockstep/tenants';
import type { Counts, MemberSubscriptions, SubscriptionKind } from '../state/subscription-table.ts';
import { Matcher } from '../wire/glob.ts';
import type { PushReply } from '../wire/reply.ts';
import type { PortMode } from '../wire/wire.ts';
import { ListenerMatching } from './listener-matching.ts';
import { type PatternSubscriber, PatternTable } from './pattern-table.ts';

export type { SubscriptionKind };

export interface Subscriber extends PatternSubscriber {
  readonly db: number;
  readonly mode: PortMode;
  readonly tenant?: Pick<Tenant, 'id' | 'database' | 'uses'> | undefined;
  /** Whether the subscriber's user may read the key. */
  mayRead(key: ByteString): boolean;
}

/** Prefix of the channels that report lock changes. */
export const LOCK_CHANNELS = '__lock@';

type Table = Map<ByteString, Set<Subscriber>>;

const noSubscriptions = (): Record<SubscriptionKind, Table> => ({
  channel: new Map(),
  pattern: new Map(),
  shard: new Map(),
});

const KINDS: readonly SubscriptionKind[] = ['channel', 'pattern', 'shard'];
const COUNTING_STEPS_MAX = 500_000;

/**
 * This member's subscriptions, and the other members' subscriber counts. Messages reach all members
 * through the log, so only PUBLISH and PUBSUB need the counts. They come from replicated state.
 *
 * The member's instance has the shared channels. It keeps a further instance for each tenant that
 * owns a database.
 */
export class PubSub {
  readonly #local = noSubscriptions();
  readonly #database: number;
  readonly #ofOwners: PubSub[] = [];
  readonly matching = new ListenerMatching();
  readonly #patterns = new PatternTable<Subscriber>(this.matching);
  /** The subscriptions to lock channels, which every lock change looks up. */
  readonly #lockPatterns = new PatternTable<Subscriber>(this.matching);
  readonly #lockChannels = new Set<ByteString>();
  /** The matching budget that all PUBLISH replies of one transaction share. */
  #counting: Matcher | undefined;
  /** Called when the number of this member's subscribers to a name has changed. */
  changed: (kind: SubscriptionKind, name: ByteString, database: number) => void = () => {};
  #subscriptionsHere = 0;
  readonly #member: MemberId;
  readonly #announced: () => ReadonlyMap<MemberId, MemberSubscriptions>;

  constructor(
    member: MemberId,
    announced: () => ReadonlyMap<MemberId, MemberSubscriptions>,
    database = 0,
  ) {
    this.#member = member;
    this.#announced = announced;
    this.#database = database;
  }

  /** The channels of a database's owner, or with 0 the shared ones. */
  of(database = 0): PubSub {
    let channels = database === 0 ? this : this.#ofOwner(database);
    if (channels === undefined) {
      channels = new PubSub(this.#member, this.#announced, database);
      channels.changed = this.changed;
      this.#ofOwners.push(channels);
    }
    return channels;
  }

  #ofOwner(database: number): PubSub | undefined {
    return this.#ofOwners.find((channels) => channels.#database === database);
  }

  /** The shared channels, and those of each owner. */
  all(): PubSub[] {
    return [this, ...this.#ofOwners];
  }

  /** Calls `tell` for the channels that get news of a database, with its number there. */
  about(db: number, tell: (channels: PubSub, number: number, accepts: Accepts) => void): void {
    const accepts = ({ tenant }: Subscriber): boolean => tenant?.uses(db) !== false;
    tell(this, db, accepts);
    const own = this.#ofOwner(db);
    if (own !== undefined) tell(own, 0, accepts);
  }

  #others(): Counts[] {
    const others: Counts[] = [];
    for (const [member, announced] of this.#announced()) {
      if (member !== this.#member) others.push(announced.countsIn(this.#database));
    }
    return others;
  }

  /** The other members' subscribed connections, each with its CLIENT LIST line. */
  clientsElsewhere(): [id: number, line: ByteString][] {
    const others = [...this.#announced()].filter(([member]) => member !== this.#member);
    return others.flatMap(([, { clients }]) => [...clients]);
  }

  countHere(kind: SubscriptionKind, name: ByteString): number {
    return this.#local[kind].get(name)?.size ?? 0;
  }

  namesHere(): [kind: SubscriptionKind, name: ByteString][] {
    return KINDS.flatMap((kind) =>
      [...this.#local[kind].keys()].map((name): [SubscriptionKind, ByteString] => [kind, name]),
    );
  }

  /** Resets the matching budgets at the start of a transaction. */
  renew(): void {
    this.matching.renew();
    this.#counting = undefined;
    for (const channels of this.#ofOwners) channels.renew();
  }

  subscribe(kind: SubscriptionKind, name: ByteString, subscriber: Subscriber): void {
    const table = this.#local[kind];
    const subscribers = table.get(name) ?? new Set();
    if (!subscribers.has(subscriber)) {
      const isAboutLocks = name.startsWith(LOCK_CHANNELS);
      table.set(name, subscribers.add(subscriber));
      this.#subscriptionsHere++;
      if (kind === 'pattern') this.#patterns.add(name, subscriber);
      if (kind === 'pattern' && isAboutLocks) this.#lockPatterns.add(name, subscriber);
      if (kind === 'channel' && isAboutLocks) this.#lockChannels.add(name);
    }
    this.changed(kind, name, this.#database);
  }

  unsubscribe(kind: SubscriptionKind, name: ByteString, subscriber: Subscriber): void {
    const present = this.#local[kind].get(name);
    if (present?.delete(subscriber) !== true) return;
    this.#subscriptionsHere--;
    if (present.size === 0) this.#local[kind].delete(name);
    if (present.size === 0 && kind === 'channel') this.#lockChannels.delete(name);
    if (kind === 'pattern') {
      this.#patterns.delete(name, subscriber);
      this.#lockPatterns.delete(name, subscriber);
    }
    this.changed(kind, name, this.#database);
  }

  /** With `mode`, delivers only to subscribers on a port of that mode. */
  publish(channel: ByteString, message: ByteString, mode?: PortMode, tenant?: number): void {
    const accepts =
      mode &&
      ((one: Subscriber) =>
        one.mode === mode && (tenant === undefined || tenant === (one.tenant?.id ?? 0)));
    this.publishTo(accepts, channel, message);
  }

  publishTo(accepts: Accepts | undefined, channel: ByteString, message: ByteString): void {
    this.#publishExact(channel, message, accepts);
    this.#patterns.publish(channel, message, accepts);
  }

  #publishExact(channel: ByteString, message: ByteString, accepts: Accepts | undefined): void {
    const subscribers = this.#local.channel.get(channel);
    if (subscribers === undefined) return;
    send(subscribers, { kind: 'push', items: ['message', channel, message] }, accepts);
  }

  /**
   * Publishes a lock change to subscribers that may read `key`. A pattern receives it only if it
   * starts with LOCK_CHANNELS, so `*` gets only what clients publish.
   */
  publishLock(key: ByteString, channel: ByteString, news: ByteString, among?: Accepts): void {
    const accepts = (subscriber: Subscriber) =>
      among?.(subscriber) !== false && subscriber.mayRead(key);
    this.#publishExact(channel, news, accepts);
    this.#lockPatterns.publish(channel, news, accepts);
  }

  lockChannelsFrom(prefix: ByteString): ByteString[] {
    return [...this.#lockChannels].filter((name) => name.startsWith(prefix));
  }

  publishSharded(channel: ByteString, message: ByteString, accepts?: Accepts): void {
    const subscribers = this.#local.shard.get(channel);
    if (subscribers === undefined) return;
    send(subscribers, { kind: 'push', items: ['smessage', channel, message] }, accepts);
  }

  /**
   * Counts the cluster's subscriptions that match `channel`. Patterns count only while the matching
   * budget lasts.
   */
  receivers(channel: ByteString, sharded: boolean): number {
    if (sharded) return this.count('shard', channel);
    let total = this.count('channel', channel);
    this.#counting ??= new Matcher(COUNTING_STEPS_MAX);
    const matcher = this.#counting;
    for (const [pattern, subscribers] of this.#local.pattern) {
      if (matcher.isSpent) return total;
      if (matcher.matches(pattern, channel)) total += subscribers.size;
    }
    for (const tables of this.#others()) {
      for (const [pattern, count] of tables.pattern) {
        if (matcher.isSpent) return total;
        if (matcher.matches(pattern, channel)) total += count;
      }
    }
    return total;
  }

  /** Subscribers of one name in the cluster. */
  count(kind: SubscriptionKind, name: ByteString): number {
    let total = this.countHere(kind, name);
    for (const tables of this.#others()) total += tables[kind].get(name) ?? 0;
    return total;
  }

  /** Names with subscribers in the cluster. */
  names(kind: SubscriptionKind): ByteString[] {
    const names = new Set(this.#local[kind].keys());
    for (const tables of this.#others()) {
      for (const name of tables[kind].keys()) names.add(name);
    }
    return [...names];
  }

  /** The length of `names`. Does not visit the names of the member that has the most. */
  nameCount(kind: SubscriptionKind): number {
    const tables = [this.#local[kind], ...this.#others().map((counts) => counts[kind])];
    const largest = tables.sort((a, b) => a.size - b.size).pop()!;
    const rest = new Set<ByteString>();
    for (const table of tables) {
      for (const name of table.keys()) if (!largest.has(name)) rest.add(name);
    }
    return largest.size + rest.size;
  }

  subscribers(): Set<Subscriber> {
    const all = new Set<Subscriber>();
    for (const table of this.all().flatMap((channels) => Object.values(channels.#local))) {
      for (const set of table.values()) for (const one of set) all.add(one);
    }
    return all;
  }

  get hearsOfLocks(): boolean {
    for (const channels of this.#ofOwners) if (channels.hearsOfLocks) return true;
    return this.#lockChannels.size > 0 || !this.#lockPatterns.isEmpty;
  }

  get channelsHere(): ReadonlyMap<ByteString, ReadonlySet<Subscriber>> {
    return this.#local.channel;
  }

  get subscriptionsHere(): number {
    let count = this.#subscriptionsHere;
    for (const channels of this.#ofOwners) count += channels.#subscriptionsHere;
    return count;
  }

  get isEmpty(): boolean {
    return this.subscriptionsHere === 0;
  }
}

export type Accepts = (subscriber: Subscriber) => boolean;

function send(subscribers: ReadonlySet<Subscriber>, message: PushReply, accepts?: Accepts): void {
  for (const one of subscribers) if (accepts?.(one) ?? true) one.deliver(message);
}
