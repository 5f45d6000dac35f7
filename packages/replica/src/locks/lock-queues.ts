import type { ByteString, ClusterTimeMs, LeaseHandle, Sliced, Token } from '@lockstep/model';
import { bisect } from '@lockstep/model';
import { ForcedRelease, KeyTable, type Lease, type StateView } from '@lockstep/state-machine';
import type { LockEnding, LockObserver, LockParty, LockSummary } from './inspector.ts';

/** A record with which a client holds a lock or waits for it. */
export interface Contender {
  /** The record's key. */
  readonly key: ByteString;
  readonly owner: ByteString;
  readonly token: Token;
  readonly lease: LeaseHandle;
  /** When it asked, and when it got the lock; undefined when this member does not know. */
  askedAt: ClusterTimeMs | undefined;
  grantedAt: ClusterTimeMs | undefined;
  /** False in a new contender. */
  holds: boolean;
  /** It was taken for a holder, and then found to be unrelated. Its end is still reported. */
  hasHeld?: boolean;
}

/** The protocol-specific rules of a queue. */
export interface QueueRules<C extends Contender> {
  /** Picks the holders, if any, from a lock's contenders, which are ordered oldest first. */
  holdersOf(contenders: readonly C[], name: ByteString): readonly C[];
  /** Records that only look like contenders. They count as neither holders nor waiters. */
  unrelatedOf?(contenders: readonly C[]): readonly C[];
  /** The extra record of a client that waits with two. It counts as neither holder nor waiter. */
  duplicateOf?(contenders: readonly C[], holders: readonly C[]): C | undefined;
  /** The order of two contenders with the same token. */
  compare(a: Pick<C, 'key'>, b: Pick<C, 'key'>): number;
  leaseText(id: bigint): string;
  /** See `LockParty.identifier`. It is called for listings, and once for each grant. */
  identifierOf?(contender: C, state: StateView): ByteString | undefined;
  /** See `LockParty.isRestricted`. */
  isRestricted?(contender: C, state: StateView): boolean;
  /** The lock has had no contender for a while, and `follows` is now false. */
  dropped?(name: ByteString): void;
  /** Further fields of a party and of a summary. Only listings call them. */
  partyFields?(contender: C, contenders: readonly C[], name: ByteString): Partial<LockParty>;
  summaryFields?(contenders: readonly C[], name: ByteString): Partial<LockSummary>;
}

interface Queue<C> {
  /** The lock's name. */
  readonly key: ByteString;
  readonly contenders: C[];
  holders: readonly C[];
  duplicate: C | undefined;
  unrelated: readonly C[];
  isContended: boolean;
  /** Whether it changed since the last `settle`. */
  isChanged: boolean;
  /** Whether it is in `LockQueues.#emptied`. */
  wasEmptied: boolean;
}

const NOBODY: readonly never[] = [];

/** Most locks are taken again soon, so an empty queue stays for up to this long. */
const EMPTY_MS_MAX = 1000;
const EMPTY_BYTES_MAX = 256 * 1024;
const QUEUE_BYTES = 200;

/**
 * An index of locks whose clients queue by creating one leased record each, as the recipes of etcd
 * and ZooKeeper do. It finds the next holder without a scan, and remembers who asked when.
 */
export class LockQueues<C extends Contender> {
  readonly #state: StateView;
  readonly #observer: LockObserver;
  readonly #rules: QueueRules<C>;
  readonly #queues = new KeyTable<Queue<C>>();
  readonly #changed: Queue<C>[] = [];
  /** The contenders that have joined since the last `settle`, and the queue of each. */
  readonly #joined: C[] = [];
  readonly #joinedQueues: Queue<C>[] = [];
  /** The queues that have been empty since they were last swept. */
  readonly #emptied: Queue<C>[] = [];
  #emptiedBytes = 0;
  #sweepAt: ClusterTimeMs = 0;
  readonly #contended = new Set<Queue<C>>();
  #contenders = 0;
  #held = 0;
  /** Holders, duplicates and unrelated records. */
  #notWaiting = 0;
  /** While loading, the index is incomplete and could report a waiter as a holder. */
  #isLoaded = false;

  constructor(state: StateView, observer: LockObserver, rules: QueueRules<C>) {
    this.#state = state;
    this.#observer = observer;
    this.#rules = rules;
  }

  /** Call it once every existing contender has joined. */
  *finishLoading(): Sliced<void> {
    for (let queue = this.#changed.pop(); queue !== undefined; queue = this.#changed.pop()) {
      this.#elect(queue, undefined);
      yield;
    }
    this.#isLoaded = true;
  }

  /** Does nothing if the contender is there already. */
  join(name: ByteString, contender: C): void {
    let queue = this.#queues.get(name);
    if (queue === undefined) {
      queue = {
        key: name,
        contenders: [contender],
        holders: NOBODY,
        duplicate: undefined,
        unrelated: NOBODY,
        isContended: false,
        isChanged: false,
        wasEmptied: false,
      };
      this.#queues.add(queue);
    } else if (contender.token > (queue.contenders.at(-1)?.token ?? 0)) {
      queue.contenders.push(contender);
    } else {
      const at = this.#positionOf(queue, contender);
      if (queue.contenders[at]?.key === contender.key) return;
      queue.contenders.splice(at, 0, contender);
    }
    if (this.#isLoaded) {
      this.#joined.push(contender);
      this.#joinedQueues.push(queue);
    }
    this.#contenders++;
    this.#markChanged(queue);
  }

  /** False when the lock has no such contender. */
  leave(name: ByteString, key: ByteString, token: Token, ending: LockEnding): boolean {
    const queue = this.#queues.get(name);
    if (queue === undefined) return false;
    const at = this.#indexOf(queue, key, token);
    if (at < 0) return false;
    const contender = queue.contenders[at]!;
    // Unlike `shift`, `pop` leaves the storage for the lock's next contender.
    if (at === queue.contenders.length - 1) queue.contenders.pop();
    else if (at === 0) queue.contenders.shift();
    else queue.contenders.splice(at, 1);
    this.#contenders--;
    if (queue.contenders.length === 0) this.#noteEmpty(queue, key);
    this.#markChanged(queue);
    if (!this.#isLoaded) return true;
    if (!contender.holds && !contender.hasHeld) this.#observer.changed(name);
    else {
      const heldMs = since(contender.grantedAt, this.#state.time);
      this.#observer.ended(queue.key, contender.owner, token, heldMs, ending);
    }
    return true;
  }

  /** Call it when something other than a lock's contenders may have changed its holders. */
  reconsider(name: ByteString): void {
    const queue = this.#queues.get(name);
    if (queue === undefined || queue.contenders.length === 0) return;
    if (this.#isLoaded && !queue.isChanged) this.#observer.changed(name);
    this.#markChanged(queue);
  }

  /** Reports the new holders and waiters. Call it at the end of each transaction. */
  settle(): void {
    if (this.#changed.length + this.#emptied.length === 0 || !this.#isLoaded) return;
    const { time } = this.#state;
    for (let queue = this.#changed.pop(); queue !== undefined; queue = this.#changed.pop()) {
      this.#elect(queue, time);
    }
    for (let at = 0; at < this.#joined.length; at++) {
      const one = this.#joined[at]!;
      if (!one.holds) this.#observer.queued(this.#joinedQueues[at]!.key, one.owner, one.token);
    }
    // Unlike setting the length, this keeps the arrays' storage.
    while (this.#joined.pop() !== undefined) this.#joinedQueues.pop();
    if (time >= this.#sweepAt || this.#emptiedBytes > EMPTY_BYTES_MAX) this.#sweep(time);
  }

  /** True while a lock has contenders, and for a while after. */
  follows(name: ByteString): boolean {
    return this.#queues.has(name);
  }

  get followsAny(): boolean {
    return this.#queues.size > 0;
  }

  get isEmpty(): boolean {
    return this.#contenders === 0;
  }

  *contended(): Iterable<ByteString> {
    for (const { key } of this.#contended) yield key;
  }

  *names(): Iterable<ByteString> {
    for (const { key, contenders } of this.#queues.values()) if (contenders.length > 0) yield key;
  }

  /** Oldest first. */
  contendersOf(name: ByteString): readonly C[] {
    return this.#queues.get(name)?.contenders ?? NOBODY;
  }

  counts(): { held: number; waiters: number } {
    return { held: this.#held, waiters: this.#contenders - this.#notWaiting };
  }

  summary(name: ByteString, clusterMs: number): LockSummary | undefined {
    const queue = this.#queues.get(name);
    if (!queue?.contenders.length || !this.#isLoaded) return undefined;
    const first = queue.holders[0];
    return {
      owner: first?.owner ?? '',
      token: first?.token ?? 0,
      leaseMsLeft: first && msLeft(this.#state.lease(first.lease), clusterMs),
      waiters: queue.contenders.length - notWaiting(queue),
      ...this.#rules.summaryFields?.(queue.contenders, name),
    };
  }

  holders(name: ByteString, clusterMs: number): LockParty[] {
    const holders = this.#queues.get(name)?.holders ?? NOBODY;
    return holders.map((holder) => this.#party(name, holder, holder.grantedAt, clusterMs));
  }

  waiters(name: ByteString, clusterMs: number, limit: number): LockParty[] {
    const queue = this.#queues.get(name);
    const skipped = new Set(queue?.unrelated);
    if (queue?.duplicate !== undefined) skipped.add(queue.duplicate);
    const waiters = this.contendersOf(name).filter((one) => !one.holds && !skipped.has(one));
    return waiters.slice(0, limit).map((one) => this.#party(name, one, one.askedAt, clusterMs));
  }

  forcedRelease(
    name: ByteString,
    tokens: readonly Token[],
    by: string,
    reason: string,
  ): ForcedRelease {
    const wanted = new Set(tokens);
    const holders = this.contendersOf(name).filter((one) => one.holds && wanted.has(one.token));
    return new ForcedRelease(holders, by, reason);
  }

  #party(
    name: ByteString,
    contender: C,
    from: ClusterTimeMs | undefined,
    clusterMs: number,
  ): LockParty {
    const lease = this.#state.lease(contender.lease);
    return {
      owner: contender.owner,
      identifier: this.#rules.identifierOf?.(contender, this.#state),
      ...(this.#rules.isRestricted?.(contender, this.#state) && { isRestricted: true }),
      token: contender.token,
      ageMs: since(from, clusterMs),
      lease: lease && this.#rules.leaseText(lease.id),
      leaseMsLeft: msLeft(lease, clusterMs),
      leaseTtlMs: lease?.ttlMs || undefined,
      leaseHandle: lease?.handle,
      ...this.#rules.partyFields?.(contender, this.contendersOf(name), name),
    };
  }

  #markChanged(queue: Queue<C>): void {
    if (!queue.isChanged) this.#changed.push(queue);
    queue.isChanged = true;
  }

  /** A queue's name is a part of a contender's key, and keeps all of that in memory. */
  #noteEmpty(queue: Queue<C>, lastKey: ByteString): void {
    if (queue.wasEmptied) return;
    queue.wasEmptied = true;
    this.#emptied.push(queue);
    this.#emptiedBytes += QUEUE_BYTES + lastKey.length;
  }

  #sweep(time: ClusterTimeMs): void {
    for (const queue of this.#emptied.splice(0)) {
      queue.wasEmptied = false;
      if (queue.contenders.length > 0) continue;
      this.#queues.delete(queue.key);
      this.#rules.dropped?.(queue.key);
    }
    this.#emptiedBytes = 0;
    this.#sweepAt = time + EMPTY_MS_MAX;
  }

  /** Finds a queue's holders. `time` is undefined while loading. */
  #elect(queue: Queue<C>, time: ClusterTimeMs | undefined): void {
    const { key: name, contenders, holders: former } = queue;
    const holders = contenders.length === 0 ? NOBODY : this.#rules.holdersOf(contenders, name);
    for (const holder of holders) {
      if (holder.holds || holder.hasHeld || time === undefined) continue;
      holder.grantedAt = time;
      const identifier = this.#rules.identifierOf?.(holder, this.#state);
      this.#observer.granted(
        name,
        holder.owner,
        holder.token,
        since(holder.askedAt, time),
        identifier,
        undefined,
        undefined,
        identifier !== undefined && this.#rules.isRestricted?.(holder, this.#state),
      );
    }
    const unrelated = this.#rules.unrelatedOf?.(contenders) ?? NOBODY;
    for (const one of unrelated) if (one.holds) one.hasHeld = true;
    for (const holder of former) holder.holds = false;
    for (const holder of holders) holder.holds = true;
    this.#held += Math.sign(holders.length) - Math.sign(former.length);
    this.#notWaiting -= notWaiting(queue);
    queue.holders = holders;
    queue.duplicate = this.#rules.duplicateOf?.(contenders, holders);
    queue.unrelated = unrelated;
    this.#notWaiting += notWaiting(queue);
    const isContended = contenders.length > notWaiting(queue);
    if (isContended && !queue.isContended) this.#contended.add(queue);
    if (!isContended && queue.isContended) this.#contended.delete(queue);
    queue.isContended = isContended;
    queue.isChanged = false;
  }

  /** -1 if there is no such contender. Most leave from the head of their queue. */
  #indexOf(queue: Queue<C>, key: ByteString, token: Token): number {
    const head = queue.contenders[0];
    if (head?.token === token && head.key === key) return 0;
    const at = this.#positionOf(queue, { key, token });
    return queue.contenders[at]?.key === key ? at : -1;
  }

  /** Where a contender is, or would be inserted. */
  #positionOf({ contenders }: Queue<C>, wanted: Pick<Contender, 'key' | 'token'>): number {
    return bisect(0, contenders.length, (at) => {
      const other = contenders[at]!;
      return (other.token - wanted.token || this.#rules.compare(other, wanted)) < 0;
    });
  }
}

const notWaiting = ({ holders, duplicate, unrelated }: Queue<unknown>): number =>
  holders.length + unrelated.length + (duplicate === undefined ? 0 : 1);

const since = (from: ClusterTimeMs | undefined, now: ClusterTimeMs): number | undefined =>
  from === undefined ? undefined : Math.max(0, now - from);

const msLeft = (lease: Lease | undefined, clusterMs: number): number | undefined =>
  lease?.deadline ? Math.max(0, lease.deadline - clusterMs) : undefined;
