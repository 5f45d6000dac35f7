import type { ByteString, Revision } from '@lockstep/model';
import type { EventSink, Replica } from '@lockstep/replica';
import type { AppliedTransaction, ChangeEvent } from '@lockstep/state-machine';
import { ETCD } from '../state/keyspace.ts';
import type { KeyRange } from '../wire/key-range.ts';
import { IntervalTree } from './interval-tree.ts';

/** Receives the changes of a key range, in order. */
export interface Subscriber {
  readonly range: KeyRange;
  /** Offers a change in the range. Return true to get `flush` at the end of the transaction. */
  offer(event: ChangeEvent): boolean;
  /** All changes of the transaction were offered; `revision` is its last. */
  flush(revision: Revision): void;
  /** A snapshot skipped the changes after `seen`. The subscriber must catch up or read again. */
  skipped(seen: Revision): void;
}

/**
 * Dispatches the replica's events to the server's watchers, through one subscription. It finds the
 * subscribers of a change by exact key (map) or by range (interval tree).
 */
export class WatchHub implements EventSink {
  readonly #exact = new Map<ByteString, Set<Subscriber>>();
  readonly #ranges = new IntervalTree<Subscriber>();
  readonly #parked = new Set<Subscriber>();
  #touched: Subscriber[] = [];
  readonly #changedListeners = new Set<() => void>();
  readonly #replica: Replica;
  readonly #unsubscribe: () => void;
  #exactCount = 0;
  /** Keys put and deleted since the start, for metrics. */
  puts = 0;
  deletes = 0;
  /** Last revision whose events were delivered here. */
  #seen: Revision;

  constructor(replica: Replica) {
    this.#replica = replica;
    this.#seen = replica.state.revision;
    this.#unsubscribe = replica.subscribe(this);
  }

  close(): void {
    this.#unsubscribe();
  }

  get size(): number {
    return this.#exactCount + this.#ranges.size + this.#parked.size;
  }

  get idle(): boolean {
    return this.size === 0;
  }

  /** The number of subscribers that are catching up. */
  get behind(): number {
    return this.#parked.size;
  }

  #all(): Set<Subscriber> {
    const all = new Set<Subscriber>();
    for (const set of this.#exact.values()) for (const one of set) all.add(one);
    this.#ranges.forEach((one) => {
      all.add(one);
    });
    return all;
  }

  add(subscriber: Subscriber): void {
    this.#replica.attend();
    this.#parked.delete(subscriber);
    const { range } = subscriber;
    if (!range.single) {
      this.#ranges.insert(range.from, range.to, subscriber);
      return;
    }
    const set = this.#exact.get(range.from);
    if (set?.has(subscriber) !== true) this.#exactCount += 1;
    if (set === undefined) this.#exact.set(range.from, new Set<Subscriber>().add(subscriber));
    else set.add(subscriber);
  }

  /** A subscriber that catches up from history costs writers nothing until it is added again. */
  park(subscriber: Subscriber): void {
    this.remove(subscriber);
    this.#parked.add(subscriber);
  }

  remove(subscriber: Subscriber): void {
    if (this.#parked.delete(subscriber)) return;
    const { range } = subscriber;
    if (!range.single) {
      this.#ranges.remove(range.from, range.to, subscriber);
      return;
    }
    const set = this.#exact.get(range.from);
    if (set?.delete(subscriber) !== true) return;
    this.#exactCount -= 1;
    if (set.size === 0) this.#exact.delete(range.from);
  }

  /** Calls back when leader, contact or serving state may have changed. Returns an unsubscribe. */
  onChanged(listener: () => void): () => void {
    this.#changedListeners.add(listener);
    return () => this.#changedListeners.delete(listener);
  }

  transaction(transaction: AppliedTransaction): void {
    if (transaction.revision > this.#seen) this.#seen = transaction.revision;
    for (const event of transaction.events) {
      if (event.kind !== 'change' || event.keyspace !== ETCD) continue;
      if (event.record === undefined) this.deletes += 1;
      else this.puts += 1;
      if (this.#exactCount > 0 || this.#ranges.size > 0) this.#offer(event);
    }
    const touched = this.#touched;
    if (touched.length === 0) return;
    this.#touched = [];
    // Flushing may add or remove subscribers, which the searches above must not see.
    for (const subscriber of touched) subscriber.flush(transaction.revision);
  }

  #offer(event: ChangeEvent): void {
    const offer = (subscriber: Subscriber): void => {
      if (subscriber.offer(event)) this.#touched.push(subscriber);
    };
    this.#exact.get(event.key)?.forEach(offer);
    this.#ranges.find(event.key, offer);
  }

  skipped(_from: Revision, to: Revision): void {
    const seen = this.#seen;
    if (to > seen) this.#seen = to;
    for (const subscriber of this.#all()) subscriber.skipped(seen);
  }

  changed(): void {
    for (const listener of [...this.#changedListeners]) listener();
  }
}
