import { ETCD, type EtcdValue, valueBytes } from '@lockstep/adapter-etcd';
import type { RedisValue } from '@lockstep/adapter-redis';
import { type TreeValue, ZOOKEEPER_KEYSPACE } from '@lockstep/adapter-zookeeper';
import { type Token, toByteString } from '@lockstep/model';
import type { ChangeEvent, LiveRecord } from '@lockstep/state-machine';
import { REDIS } from './registers.ts';

export const BRIDGED_PREFIX = 'bridged:';

/** The bridged locks of the workload, each with the name of its binding. */
export const BRIDGED_LOCKS = [
  { name: `${BRIDGED_PREFIX}a`, binding: `${BRIDGED_PREFIX}a` },
  { name: `${BRIDGED_PREFIX}w1`, binding: `${BRIDGED_PREFIX}w*` },
] as const;

/** What the mirrors of a turn contain. */
export const TURN = 'redis turn';

export const isEtcdMirror = (key: string): boolean => key.includes('/bridge-');
export const isZooKeeperMirror = (child: string): boolean => child.includes('__WRIT__');

const numberOf = (child: string): string => child.slice(-10);

/** The child that a ZooKeeper contender waits for, by the rule of the library that named it. */
export function predecessorOf(own: string, children: readonly string[]): string | undefined {
  const isKazoo = own.includes('__lock__');
  // kazoo sees only its own kind of name. Curator sorts a name without "lock-" as a whole.
  const seen = isKazoo ? children.filter((child) => /__lock__\d{10}$/.test(child)) : children;
  const rank = (child: string): string => (isKazoo ? numberOf(child) : child.split('lock-').pop()!);
  const earlier = seen.filter((child) => rank(child) < rank(own));
  return earlier.sort((a, b) => (rank(a) < rank(b) ? -1 : 1)).pop();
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

/**
 * The records that clients can see of one bridged lock, and what their recipes conclude from them.
 * It never reads the bridge's own queue.
 */
export class BridgedPlaces {
  readonly #name: string;
  readonly #keys = new Map<string, LiveRecord>();
  readonly #children = new Map<string, LiveRecord>();
  #redis: LiveRecord | undefined;

  constructor(name: string) {
    this.#name = name;
  }

  /** False if the change is at none of the lock's places. */
  apply({ keyspace, key, record }: ChangeEvent): boolean {
    const [prefix, parent] = [`${this.#name}/`, `n/${this.#name}/`];
    const store = (records: Map<string, LiveRecord>, id: string): void => {
      if (record === undefined) records.delete(id);
      else records.set(id, record);
    };
    if (keyspace === REDIS && key === this.#name) this.#redis = record;
    else if (keyspace === ETCD && key.startsWith(prefix)) store(this.#keys, key);
    else if (keyspace === ZOOKEEPER_KEYSPACE && key.startsWith(parent)) {
      store(this.#children, key.slice(parent.length));
    } else return false;
    return true;
  }

  /** Undefined if the key is free, and empty if the lock is closed. */
  get #redisOwner(): string | undefined {
    const value = this.#redis?.value as RedisValue | undefined;
    return value?.kind === 'string' ? value.text : value?.elements?.[0]?.name;
  }

  get #hasRedisMirror(): boolean {
    return this.#redisOwner?.startsWith('bridge ') === true;
  }

  get isRedisFree(): boolean {
    return this.#redis === undefined;
  }

  get isClosed(): boolean {
    return this.#redisOwner === '';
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
    const id = this.#redisOwner;
    if (id && !this.#hasRedisMirror) holders.push({ id, token: this.#redis!.token });
    return holders;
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
    return [...keys, ...children, ...(this.#hasRedisMirror ? [this.#name] : [])];
  }

  /** How the places disagree about the contenders, if they do. */
  mismatch(): string | undefined {
    const queue = this.queue();
    const labels = queue.map(({ label }) => label).join();
    const children = [...this.#children].sort(([a], [b]) => (numberOf(a) < numberOf(b) ? -1 : 1));
    const mirrors = children.filter(([child]) => isZooKeeperMirror(child));
    const shown = mirrors.map(([, record]) => nodeText(record)).join();
    if (shown !== labels) return `etcd shows [${labels}], ZooKeeper shows [${shown}]`;
    const nodes = children.filter(([child]) => !isZooKeeperMirror(child));
    const own = nodes.map(([child, { createRevision }]) => `${numberOf(child)}@${createRevision}`);
    const mirrored = queue.flatMap(({ label, ticket }, at) =>
      label.startsWith('zookeeper ') ? `${numberOf(mirrors[at]![0])}@${ticket}` : [],
    );
    if (own.join() !== mirrored.join()) return `nodes [${own}] have the mirrors of [${mirrored}]`;
    return this.#showsInRedis(queue[0])
      ? undefined
      : `the queue is [${labels}], Redis shows ${this.#redisOwner} under ${this.#redis?.token}`;
  }

  #showsInRedis(head: Queued | undefined): boolean {
    const record = this.#redis;
    if (head === undefined || record === undefined) {
      return record === undefined && (head === undefined || head.label === TURN);
    }
    if (head.label.startsWith('redis ')) {
      return this.isClosed || (!this.#hasRedisMirror && record.token === head.ticket);
    }
    const isIntact = record.deadline === 0 && this.#redisOwner === `bridge ${head.label}`;
    return isIntact && record.token === head.ticket;
  }
}
