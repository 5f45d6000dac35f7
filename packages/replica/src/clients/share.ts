const ROUND_DECAY = 0.95;

/**
 * A node in a tree that divides one resource by start-time fair queueing. Each node serves the
 * waiting child with the lowest tag, and a tag grows by what its owner uses. A child that was idle
 * continues from its parent's virtual time, so it cannot save up.
 */
export class Share<T> {
  #parent: Share<T> | undefined;
  readonly #owner: T | undefined;
  #tag = 0;
  /** The tag of the child that was served last. */
  #virtualTime = 0;
  #roundMs = 0;
  /** The waiting children: a binary heap by `#key`, then by `#arrival`. */
  readonly #waiting: Share<T>[] = [];
  #arrivals = 0;
  /** The tag when it was last sorted. `#first` sorts it again if it was charged since. */
  #key = 0;
  #arrival = 0;
  #isWaiting = false;

  /** Only a leaf has an owner. */
  constructor(parent?: Share<T>, owner?: T) {
    this.#parent = parent;
    this.#owner = owner;
  }

  get hasWaiting(): boolean {
    return this.#waiting.length > 0;
  }

  /** About the largest of its children's recent charges. */
  get roundMs(): number {
    return this.#roundMs;
  }

  /** How much more it has used than the siblings that wait. */
  get leadMs(): number {
    const parent = this.#parent!;
    const others = parent.#waiting.length - (this.#isWaiting ? 1 : 0);
    return others === 0 ? 0 : this.#tag - parent.#virtualTime;
  }

  /** The tag with which a new child comes after one round of the present ones. */
  get lastTag(): number {
    return this.#virtualTime + this.#roundMs;
  }

  /** Moves a leaf that is not waiting below `parent`, and forgets what it has used. */
  restartAt(parent: Share<T>, tag = 0): void {
    this.#parent = parent;
    this.#tag = Math.max(tag, parent.#virtualTime);
  }

  /** Forgets what a leaf that is not waiting has used beyond `ms` more than its siblings. */
  forgiveAbove(ms: number): void {
    this.#tag = Math.min(this.#tag, this.#parent!.#virtualTime + ms);
  }

  isBelow(parent: Share<T>): boolean {
    return this.#parent === parent;
  }

  /** Adds to the use of this node and its ancestors. A negative amount corrects an estimate. */
  charge(ms: number): void {
    const parent = this.#parent;
    if (parent === undefined) return;
    this.#tag = Math.max(this.#tag, parent.#virtualTime) + ms;
    parent.#roundMs = Math.max(ms, parent.#roundMs * ROUND_DECAY);
    parent.charge(ms);
  }

  /** With `isFirst`, it precedes the siblings that have the same tag. */
  wait(isFirst = false): void {
    const parent = this.#parent;
    if (parent === undefined || this.#isWaiting) return;
    this.#isWaiting = true;
    this.#tag = Math.max(this.#tag, parent.#virtualTime);
    this.#key = this.#tag;
    this.#arrival = ++parent.#arrivals - (isFirst ? Number.MAX_SAFE_INTEGER : 0);
    parent.#siftUp(this);
    parent.wait();
  }

  /** Removes the leaf that is next, and returns its owner. Call only if `hasWaiting`. */
  take(): T {
    const child = this.#first();
    this.#virtualTime = Math.max(this.#virtualTime, child.#tag);
    const owner = child.#owner ?? child.take();
    if (child.hasWaiting) return owner;
    child.#isWaiting = false;
    const last = this.#waiting.pop()!;
    if (last !== child) this.#siftDown(last);
    return owner;
  }

  #first(): Share<T> {
    for (;;) {
      const child = this.#waiting[0]!;
      if (child.#key === child.#tag) return child;
      child.#key = child.#tag;
      this.#siftDown(child);
    }
  }

  #precedes(other: Share<T>): boolean {
    return this.#key === other.#key ? this.#arrival < other.#arrival : this.#key < other.#key;
  }

  #siftUp(child: Share<T>): void {
    const heap = this.#waiting;
    let at = heap.length;
    for (; at > 0 && child.#precedes(heap[(at - 1) >> 1]!); at = (at - 1) >> 1) {
      heap[at] = heap[(at - 1) >> 1]!;
    }
    heap[at] = child;
  }

  /** Replaces the top of the heap with `child`. */
  #siftDown(child: Share<T>): void {
    const heap = this.#waiting;
    let at = 0;
    for (let next = 1; next < heap.length; next = 2 * at + 1) {
      if (next + 1 < heap.length && heap[next + 1]!.#precedes(heap[next]!)) next++;
      if (!heap[next]!.#precedes(child)) break;
      heap[at] = heap[next]!;
      at = next;
    }
    heap[at] = child;
  }
}
