import { Share } from './share.ts';

/** A group loses the express lane when it has used this much more than a group that waits. */
const LEAD_MS_MAX = 20;
/** Use is charged only this long after a flow last waited. Without contention it harms nobody. */
const CONTENTION_MS = 100;

/** How much of a resource its holders may have together. One request can overshoot the limit. */
export class Lane {
  usedMs = 0;
  limitMs: number;

  constructor(limitMs: number) {
    this.limitMs = limitMs;
  }

  get hasRoom(): boolean {
    return this.usedMs < this.limitMs;
  }
}

/** `light` flows have shown that they ask for little. `new` ones are expected to. */
export type Weight = 'light' | 'new' | 'heavy';

/** The part of one tenant or address, which it divides equally between the weights. */
export class GroupShare<T> implements Record<Weight, Share<T>> {
  readonly all: Share<T>;
  readonly light: Share<T>;
  readonly new: Share<T>;
  readonly heavy: Share<T>;

  constructor(root: Share<T>) {
    this.all = new Share(root);
    this.light = new Share(this.all);
    this.new = new Share(this.all);
    this.heavy = new Share(this.all);
  }
}

/**
 * Something scarce: time on the event loop, or room in the log. Light flows and new flows each have
 * an express lane that the others cannot fill. What does not fit queues for the shared lane.
 */
export class Resource<T> {
  readonly light: Lane;
  readonly new: Lane;
  readonly shared: Lane;
  readonly queue = new Share<T>();
  #contendedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(lightMs: number, newMs: number, sharedMs: number) {
    this.light = new Lane(lightMs);
    this.new = new Lane(newMs);
    this.shared = new Lane(sharedMs);
  }

  /** True if a flow waits and there is room for it. */
  get isDue(): boolean {
    return this.queue.hasWaiting && this.shared.hasRoom;
  }

  /** The lane that a request may use at once. Undefined if it has to wait. */
  laneFor(group: GroupShare<T>, weight: Weight): Lane | undefined {
    const express = weight === 'light' ? this.light : weight === 'new' ? this.new : undefined;
    if (express?.hasRoom === true && group.all.leadMs < LEAD_MS_MAX) return express;
    return this.shared.hasRoom && !this.queue.hasWaiting ? this.shared : undefined;
  }

  /** Only heavy flows pay for their past, unless they are excused as probably misjudged. */
  wait(
    flow: Share<T>,
    group: GroupShare<T>,
    weight: Weight,
    nowMs: number,
    isExcused: boolean,
  ): void {
    if (weight !== 'heavy' || isExcused) flow.restartAt(group[weight], false);
    else if (!flow.isBelow(group.heavy)) flow.restartAt(group.heavy, true);
    flow.wait(isExcused);
    this.#contendedUntilMs = nowMs + CONTENTION_MS;
  }

  charge(share: Share<T>, ms: number, nowMs: number): void {
    if (this.queue.hasWaiting || nowMs < this.#contendedUntilMs) share.charge(ms);
  }
}
