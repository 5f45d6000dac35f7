import type { ByteString, ClusterTimeMs, LeaseHandle, Sliced, Token } from '@lockstep/model';
import { ForcedRelease, PartedMap, type StateView } from '@lockstep/state-machine';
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
}

/** The protocol-specific rules of a queue. */
export interface QueueRules<C extends Contender> {
  /** Picks at least one holder from a lock's contenders, which are ordered oldest first. */
  holdersOf(contenders: readonly C[]): readonly C[];
  /** The extra record of a client that waits with two. It counts as neither holder nor waiter. */
  duplicateOf?(contenders: readonly C[], holders: readonly C[]): C | undefined;
  /** The order of two contenders with the same token. */
  compare(a: Pick<C, 'key'>, b: Pick<C, 'key'>): number;
  leaseText(id: bigint): string;
  /** See `LockParty.identifier`. Only listings call it. */
  identifierOf?(contender: C, state: StateView): ByteString | undefined;
}

interface Queue<C> {
  readonly name: ByteString;
  readonly contenders: C[];
  holders: readonly C[];
  duplicate: C | undefined;
  /** Whether it changed since the last `settle`. */
  isChanged: boolean;
}

const NOBODY: readonly never[] = [];

/**
 * An index of locks whose clients queue by creating one leased record each, as the recipes of etcd
 * and ZooKeeper do. It finds the next holder without a scan, and remembers who asked when.
 */
export class LockQueues<C extends Contender> {
  readonly #state: StateView;
  readonly #observer: LockObserver;
  readonly #rules: QueueRules<C>;
  readonly #queues = new PartedMap<Queue<C>>();
  readonly #changed: Queue<C>[] = [];
  readonly #joined: [name: ByteString, contender: C][] = [];
  #contenders = 0;
  /** Holders and duplicates. */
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
        name,
        contenders: [contender],
        holders: NOBODY,
        duplicate: undefined,
        isChanged: false,
      };
      this.#queues.set(name, queue);
    } else {
      const at = this.#positionOf(queue, contender);
      if (queue.contenders[at]?.key === contender.key) return;
      queue.contenders.splice(at, 0, contender);
      if (this.#isLoaded) this.#joined.push([name, contender]);
    }
    this.#contenders++;
    this.#markChanged(queue);
  }

  /** False when the lock has no such contender. */
  leave(name: ByteString, key: ByteString, token: Token, ending: LockEnding): boolean {
    const queue = this.#queues.get(name);
    if (queue === undefined) return false;
    const at = this.#positionOf(queue, { key, token });
    const contender = queue.contenders[at];
    if (contender?.key !== key) return false;
    if (at === 0) queue.contenders.shift();
    else queue.contenders.splice(at, 1);
    this.#contenders--;
    this.#markChanged(queue);
    if (!this.#isLoaded) return true;
    if (!contender.holds) this.#observer.changed(name);
    else {
      const heldMs = since(contender.grantedAt, this.#state.time);
      this.#observer.ended(name, contender.owner, token, heldMs, ending);
    }
    return true;
  }

  /** Reports the new holders and waiters. Call it at the end of each transaction. */
  settle(): void {
    if (this.#changed.length === 0 || !this.#isLoaded) return;
    const { time } = this.#state;
    for (let queue = this.#changed.pop(); queue !== undefined; queue = this.#changed.pop()) {
      this.#elect(queue, time);
    }
    if (this.#joined.length === 0) return;
    for (const [name, { holds, owner, token }] of this.#joined.splice(0)) {
      if (!holds) this.#observer.queued(name, owner, token);
    }
  }

  names(): Iterable<ByteString> {
    return this.#queues.keys();
  }

  /** Oldest first. */
  contendersOf(name: ByteString): readonly C[] {
    return this.#queues.get(name)?.contenders ?? NOBODY;
  }

  counts(): { held: number; waiters: number } {
    return { held: this.#queues.size, waiters: this.#contenders - this.#notWaiting };
  }

  summary(name: ByteString, clusterMs: number): LockSummary | undefined {
    const queue = this.#queues.get(name);
    const first = queue?.holders[0];
    if (queue === undefined || first === undefined) return undefined;
    return {
      owner: first.owner,
      token: first.token,
      leaseMsLeft: Math.max(0, (this.#state.lease(first.lease)?.deadline ?? 0) - clusterMs),
      waiters: queue.contenders.length - notWaiting(queue),
    };
  }

  holders(name: ByteString, clusterMs: number): LockParty[] {
    const holders = this.#queues.get(name)?.holders ?? NOBODY;
    return holders.map((holder) => this.#party(holder, holder.grantedAt, clusterMs));
  }

  waiters(name: ByteString, clusterMs: number, limit: number): LockParty[] {
    const duplicate = this.#queues.get(name)?.duplicate;
    const waiters = this.contendersOf(name).filter((one) => !one.holds && one !== duplicate);
    return waiters.slice(0, limit).map((one) => this.#party(one, one.askedAt, clusterMs));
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

  #party(contender: C, from: ClusterTimeMs | undefined, clusterMs: number): LockParty {
    const lease = this.#state.lease(contender.lease);
    return {
      owner: contender.owner,
      identifier: this.#rules.identifierOf?.(contender, this.#state),
      token: contender.token,
      ageMs: since(from, clusterMs),
      lease: lease && this.#rules.leaseText(lease.id),
      leaseMsLeft: lease && Math.max(0, lease.deadline - clusterMs),
      leaseTtlMs: lease?.ttlMs,
      leaseHandle: lease?.handle,
    };
  }

  #markChanged(queue: Queue<C>): void {
    if (!queue.isChanged) this.#changed.push(queue);
    queue.isChanged = true;
  }

  /** Finds a queue's holders. `time` is undefined while loading. */
  #elect(queue: Queue<C>, time: ClusterTimeMs | undefined): void {
    const { name, contenders, holders: former } = queue;
    const holders = contenders.length === 0 ? NOBODY : this.#rules.holdersOf(contenders);
    for (const holder of holders) {
      if (holder.holds || time === undefined) continue;
      holder.grantedAt = time;
      this.#observer.granted(name, holder.owner, holder.token, since(holder.askedAt, time));
    }
    for (const holder of former) holder.holds = false;
    for (const holder of holders) holder.holds = true;
    this.#notWaiting -= notWaiting(queue);
    queue.holders = holders;
    queue.duplicate = this.#rules.duplicateOf?.(contenders, holders);
    this.#notWaiting += notWaiting(queue);
    queue.isChanged = false;
    if (contenders.length === 0) this.#queues.delete(name);
  }

  /** Where a contender is, or would be inserted. */
  #positionOf({ contenders }: Queue<C>, wanted: Pick<Contender, 'key' | 'token'>): number {
    let low = 0;
    let high = contenders.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const other = contenders[middle]!;
      if ((other.token - wanted.token || this.#rules.compare(other, wanted)) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

const notWaiting = ({ holders, duplicate }: Queue<unknown>): number =>
  holders.length + (duplicate === undefined ? 0 : 1);

const since = (from: ClusterTimeMs | undefined, now: ClusterTimeMs): number | undefined =>
  from === undefined ? undefined : Math.max(0, now - from);
