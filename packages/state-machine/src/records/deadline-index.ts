import type { ClusterTimeMs } from '@lockstep/model';

/** Small enough that a bucket sorts quickly, and large enough to need few buckets. */
const BUCKET_MS = 64;

interface Bucket {
  readonly entries: Timed[];
  /** Whether the entries are sorted latest first, so that the soonest can be popped. */
  sorted: boolean;
  /** The bucket's soonest deadline, or −1 if it must be recomputed. */
  soonest: ClusterTimeMs;
}

/**
 * An entry of the index. Equal deadlines are ordered by table number, then id. Slots implement this
 * interface directly, because there may be millions of them.
 */
export interface Timed {
  readonly table: number;
  readonly id: number | string;
  readonly deadline: ClusterTimeMs;
  /** The index in its bucket's `entries`. */
  position: number;
}

/** The position of an entry that is not in the index. */
export const NOT_TIMED = -1;

/** An entry for a subject other than a slot: a lease, waiter or lock note. */
export class DeadlineEntry<S = unknown> implements Timed {
  readonly subject: S;
  readonly table: number;
  readonly id: number | string;
  deadline: ClusterTimeMs = 0;
  position = NOT_TIMED;

  constructor(subject: S, table: number, id: number | string) {
    this.subject = subject;
    this.table = table;
    this.id = id;
  }
}

const bucketOf = (deadline: ClusterTimeMs): number => Math.floor(deadline / BUCKET_MS);

/** Latest first. Ids of one table are of one type. */
function compareLatestFirst(x: Timed, y: Timed): number {
  if (x.deadline !== y.deadline) return y.deadline - x.deadline;
  if (x.table !== y.table) return y.table - x.table;
  return x.id < y.id ? 1 : x.id > y.id ? -1 : 0;
}

/**
 * Deadlines of leases, records and waiters in time buckets. Adding, moving and removing cost O(1),
 * and a bucket is sorted only when it is due. An entry is removed together with its subject.
 */
export class DeadlineIndex<T extends Timed> {
  readonly #buckets = new Map<number, Bucket>();
  /** A binary min-heap of bucket numbers. An empty bucket is dropped when it reaches the top. */
  readonly #heap: number[] = [];

  /** Sets an entry's deadline; 0 takes it out. */
  set(entry: T & DeadlineEntry, deadline: ClusterTimeMs): void {
    const timer: DeadlineEntry = entry;
    this.remove(entry);
    timer.deadline = deadline;
    this.add(entry);
  }

  /** Adds an entry that is not in the index, unless its deadline is 0. */
  add(entry: T): void {
    const { deadline } = entry;
    if (deadline === 0) return;
    const number = bucketOf(deadline);
    let bucket = this.#buckets.get(number);
    if (bucket === undefined) {
      bucket = { entries: [], sorted: false, soonest: deadline };
      this.#buckets.set(number, bucket);
      this.#push(number);
    } else if (bucket.entries.length === 0) {
      bucket.soonest = deadline;
    } else if (bucket.soonest !== -1 && deadline < bucket.soonest) {
      bucket.soonest = deadline;
    }
    bucket.sorted = false;
    entry.position = bucket.entries.length;
    bucket.entries.push(entry);
  }

  /** Removes an entry, and leaves its `deadline` as it is. It was added with `deadline`. */
  remove(entry: T, deadline: ClusterTimeMs = entry.deadline): void {
    if (entry.position === NOT_TIMED) return;
    this.#remove(entry, deadline, this.#buckets.get(bucketOf(deadline))!);
  }

  /** Earliest deadline; 0 when there is none. */
  get next(): ClusterTimeMs {
    const bucket = this.#first();
    if (bucket === undefined) return 0;
    if (bucket.soonest === -1) {
      let soonest = bucket.entries[0]!.deadline;
      for (const entry of bucket.entries) if (entry.deadline < soonest) soonest = entry.deadline;
      bucket.soonest = soonest;
    }
    return bucket.soonest;
  }

  /** The first entry, in order, whose deadline is at or before `now`; it stays in the index. */
  due(now: ClusterTimeMs): T | undefined {
    const bucket = this.#first();
    if (bucket === undefined || this.#heap[0]! > bucketOf(now) || this.next > now) return undefined;
    if (!bucket.sorted) {
      const { entries } = bucket;
      entries.sort(compareLatestFirst);
      for (let i = 0; i < entries.length; i++) entries[i]!.position = i;
      bucket.sorted = true;
    }
    return bucket.entries[bucket.entries.length - 1] as T;
  }

  #remove(entry: Timed, deadline: ClusterTimeMs, bucket: Bucket): void {
    const { entries } = bucket;
    const last = entries.pop()!;
    if (last !== entry) {
      entries[entry.position] = last;
      last.position = entry.position;
      bucket.sorted = false;
    }
    entry.position = NOT_TIMED;
    if (deadline !== bucket.soonest) return;
    // In a sorted bucket the last entry is the soonest, so no search is needed.
    bucket.soonest =
      bucket.sorted && entries.length > 0 ? entries[entries.length - 1]!.deadline : -1;
  }

  #first(): Bucket | undefined {
    for (;;) {
      const number = this.#heap[0];
      if (number === undefined) return undefined;
      const bucket = this.#buckets.get(number)!;
      if (bucket.entries.length > 0) return bucket;
      this.#buckets.delete(number);
      this.#pop();
    }
  }

  #push(number: number): void {
    const heap = this.#heap;
    let at = heap.length;
    while (at > 0) {
      const parent = (at - 1) >> 1;
      if (heap[parent]! <= number) break;
      heap[at] = heap[parent]!;
      at = parent;
    }
    heap[at] = number;
  }

  #pop(): void {
    const heap = this.#heap;
    const last = heap.pop()!;
    const size = heap.length;
    if (size === 0) return;
    let at = 0;
    for (;;) {
      let child = 2 * at + 1;
      if (child >= size) break;
      if (child + 1 < size && heap[child + 1]! < heap[child]!) child++;
      if (heap[child]! >= last) break;
      heap[at] = heap[child]!;
      at = child;
    }
    heap[at] = last;
  }
}
