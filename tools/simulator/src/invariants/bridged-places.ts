import { ETCD, type EtcdValue, valueBytes } from '@lockstep/adapter-etcd';
import type { RedisValue } from '@lockstep/adapter-redis';
import { type TreeValue, ZOOKEEPER_KEYSPACE } from '@lockstep/adapter-zookeeper';
import { type Token, toByteString } from '@lockstep/model';
import type { ChangeEvent, LiveRecord } from '@lockstep/state-machine';
import { REDIS } from './registers.ts';

export const BRIDGED_PREFIX = 'bridged:';

/** The workload's bridged locks, each with the name of its bridge. */
export const BRIDGED_LOCKS = [
  { name: `${BRIDGED_PREFIX}a`, binding: `${BRIDGED_PREFIX}a` },
  { name: `${BRIDGED_PREFIX}w1`, binding: `${BRIDGED_PREFIX}w*` },
] as const;

/** The second Redis key of a lock, or the second Redis place of a bridge. */
export const secondKey = (name: string): string =>
  name.replace(BRIDGED_PREFIX, `${BRIDGED_PREFIX}second-`);

/** Appears in the record names of clients that ignore the queue. */
export const QUEUE_JUMPER = 'stranger';

/** The value of a turn's mirrors. */
export const TURN = 'redis turn';

export const isEtcdMirror = (key: string): boolean => key.includes('/bridge-');
export const isZooKeeperMirror = (child: string): boolean => child.includes('__WRIT__');

const numberOf = (child: string): string => child.slice(-10);

/**
 * The child that a ZooKeeper contender waits for, by the rule of the library that named it. Level 3
 * lists a kazoo node after its own mirror, so it needs a kazoo that `skipsOwnNumber`.
 */
export function predecessorOf(own: string, children: readonly string[]): string | undefined {
  const isKazoo = own.includes('__lock__');
  // kazoo sees only its own kind of name. Curator sorts a name without "lock-" as a whole.
  const seen = isKazoo ? children.filter((child) => /__lock__\d{10}$/.test(child)) : children;
  const rank = (child: string): string => (isKazoo ? numberOf(child) : child.split('lock-').pop()!);
  // Both sorts keep the order of the listing for equal ranks.
  const place = (child: string): string => `${rank(child)}\0${child}`;
  const earlier = seen.filter((child) => place(child) < place(own));
  return earlier.sort((a, b) => (place(a) < place(b) ? -1 : 1)).pop();
}

export interface Holder {
  /** Its etcd key, the name of its ZooKeeper node, or its Redis owner. */
  readonly id: string;
  readonly token: Token;
}

export interface Queued {
  readonly ticket: Token;
  /** Protocol and owner, as mirrors contain them. */
  readonly label: string;
}

const etcdText = ({ value }: LiveRecord): string => toByteString(valueBytes(value as EtcdValue));

function nodeText({ value }: LiveRecord): string {
  const node = value as TreeValue;
  return (node.kind === 'node' && node.data) || '';
}

/** Undefined if the key is free, and empty during a lock-delay. */
function redisOwner(record: LiveRecord | undefined): string | undefined {
  const value = record?.value as RedisValue | undefined;
  return value?.kind === 'string' ? value.text : value?.elements?.[0]?.name;
}

const isRedisMirror = (record: LiveRecord): boolean => redisOwner(record)!.startsWith('bridge ');

/**
 * The records that clients can see of one bridged lock, and what their recipes conclude from them.
 * It never reads the bridge's own queue.
 */
export class BridgedPlaces {
  readonly #name: string;
  readonly #keys = new Map<string, LiveRecord>();
  readonly #children = new Map<string, LiveRecord>();
  readonly #redisKeys: readonly string[];
  readonly #redis = new Map<string, LiveRecord>();
  readonly #queueJumpers = new Map<string, LiveRecord>();

  constructor(name: string, redisKeys: readonly string[]) {
    this.#name = name;
    this.#redisKeys = redisKeys;
  }

  /** False if the change is at none of the lock's places. */
  apply({ keyspace, key, record }: ChangeEvent): boolean {
    const [prefix, parent] = [`${this.#name}/`, `n/${this.#name}/`];
    const store = (records: Map<string, LiveRecord>, id: string): void => {
      if (record === undefined) records.delete(id);
      else records.set(id, record);
    };
    const isQueueJumper =
      key.includes(QUEUE_JUMPER) && [prefix, parent].some((at) => key.startsWith(at));
    if (keyspace === REDIS && this.#redisKeys.includes(key)) store(this.#redis, key);
    else if (isQueueJumper || (keyspace === ETCD && key === this.#name))
      store(this.#queueJumpers, key);
    else if (keyspace === ETCD && key.startsWith(prefix)) store(this.#keys, key);
    else if (keyspace === ZOOKEEPER_KEYSPACE && key.startsWith(parent)) {
      store(this.#children, key.slice(parent.length));
    } else return false;
    return true;
  }

  /** True if any of the Redis keys is free. */
  get isRedisFree(): boolean {
    return this.#redis.size < this.#redisKeys.length;
  }

  get isClosed(): boolean {
    return [...this.#redis.values()].some((record) => redisOwner(record) === '');
  }

  #redisHolders(): Holder[] {
    return [...this.#redis.values()].flatMap((record) => {
      const id = redisOwner(record);
      return id && !isRedisMirror(record) ? { id, token: record.token } : [];
    });
  }

  /** The clients that ignore the queue: they hold the lock as soon as they have a record. */
  queueJumpers(): string[] {
    return [...this.#queueJumpers.keys()];
  }

  claimants(): string[] {
    return [
      ...[...this.#keys.keys()].filter((key) => !isEtcdMirror(key)),
      ...[...this.#children.keys()].filter((child) => !isZooKeeperMirror(child)),
      ...this.#redisHolders().map(({ id }) => id),
      ...this.queueJumpers(),
    ];
  }

  /** All clients that would conclude now that they hold the lock. */
  holders(): Holder[] {
    const holders: Holder[] = [];
    const oldest = Math.min(...[...this.#keys.values()].map((one) => one.createRevision));
    for (const [id, { createRevision: token }] of this.#keys) {
      if (!isEtcdMirror(id) && token === oldest) holders.push({ id, token });
    }
    const children = [...this.#children.keys()];
    for (const [id, { createRevision: token }] of this.#children) {
      if (!isZooKeeperMirror(id) && !predecessorOf(id, children)) holders.push({ id, token });
    }
    return [...holders, ...this.#redisHolders()];
  }

  /** The queue as the etcd place shows it. */
  queue(): Queued[] {
    const queue = [...this.#keys].map(([key, record]): Queued => {
      const [text, last] = [etcdText(record), key.slice(this.#name.length + 1)];
      if (isEtcdMirror(key)) return { ticket: Number(last.slice('bridge-'.length)), label: text };
      return { ticket: record.createRevision, label: `etcd ${text || last}` };
    });
    return queue.sort((a, b) => a.ticket - b.ticket);
  }

  mirrors(): string[] {
    const keys = [...this.#keys.keys()].filter(isEtcdMirror);
    const children = [...this.#children.keys()].filter(isZooKeeperMirror);
    const inRedis = [...this.#redis].flatMap(([key, record]) => (isRedisMirror(record) ? key : []));
    return [...keys, ...children, ...inRedis];
  }

  /** Describes how the places disagree about the contenders. Undefined if they agree. */
  mismatch(): string | undefined {
    const queue = this.queue();
    const labels = queue.map(({ label }) => label).join();
    const children = [...this.#children].sort(([a], [b]) => (numberOf(a) < numberOf(b) ? -1 : 1));
    const mirrors = children.filter(([child]) => isZooKeeperMirror(child));
    const shown = mirrors.map(([, record]) => nodeText(record)).join();
    if (shown !== labels) return `etcd shows [${labels}], ZooKeeper shows [${shown}]`;
    const nodes = children.filter(([child]) => !isZooKeeperMirror(child));
    const own = nodes.map(([child, { createRevision }]) => `${numberOf(child)}@${createRevision}`);
    // The mirrors of a lost holder stay during the lock-delay.
    const mirrored = queue.flatMap(({ label, ticket }, at) =>
      label.startsWith('zookeeper ') && (at > 0 || !this.isClosed)
        ? `${numberOf(mirrors[at]![0])}@${ticket}`
        : [],
    );
    if (own.join() !== mirrored.join()) return `nodes [${own}] have the mirrors of [${mirrored}]`;
    if (this.#showsInRedis(queue[0])) return undefined;
    const inRedis = [...this.#redis.values()].map((one) => `${redisOwner(one)} under ${one.token}`);
    return `the queue is [${labels}], Redis shows [${inRedis}]`;
  }

  /** A Redis head owns one key; a turn leaves at least one free. All other records are mirrors. */
  #showsInRedis(head: Queued | undefined): boolean {
    const records = [...this.#redis.values()];
    if (head === undefined) return records.length === 0;
    const mirrors = records.filter(isRedisMirror);
    const own = records.length - mirrors.length;
    const isOfRedis = head.label.startsWith('redis ') || this.isClosed;
    const isIntact = (mirror: LiveRecord): boolean =>
      mirror.deadline === 0 && (isOfRedis || redisOwner(mirror) === `bridge ${head.label}`);
    if (!mirrors.every(isIntact)) return false;
    if (records.some((one) => redisOwner(one) !== '' && one.token !== head.ticket)) return false;
    return this.isRedisFree ? head.label === TURN && own === 0 : own === (isOfRedis ? 1 : 0);
  }
}
