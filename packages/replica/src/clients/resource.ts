import { Share } from './share.ts';

/** A group loses the express lane when it has used this much more than a group that waits. */
const LEAD_MS_MAX = 20;
/** A light request leaves this many times its cost free in the lane, for cheaper ones. */
const HEADROOM = 4;
/** Use is charged only this long after a flow last waited. Without contention it harms nobody. */
const CONTENTION_MS = 100;
/** Among rested flows the cheapest goes first. Waiting this long makes up for 1 ms of cost. */
const AGING_MS = 10_000;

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

/** A lane for which flows can wait. */
export class QueuedLane<T> extends Lane {
  readonly queue = new Share<T>();

  /** True if a flow waits and there is room for it. */
  get isDue(): boolean {
    return this.queue.hasWaiting && this.hasRoom;
  }

  get isFree(): boolean {
    return !this.queue.hasWaiting && this.hasRoom;
  }
}

export type QueueName = 'rested' | 'shared';
export type LaneLimits = Readonly<Record<'light' | 'new' | QueueName, number>>;

/** `light` flows have shown that they ask for little. `new` ones are expected to. */
export type Weight = 'light' | 'new' | 'heavy';

/** What a flow that has to wait says about its request. */
export interface Claim {
  readonly weight: Weight;
  /** It is probably misjudged, and waits at the front of its weight. */
  readonly isExcused: boolean;
  /** The expected cost, if the flow may use the lane for rested flows. */
  readonly restedMs: number | undefined;
  /** What its requests cost without pauses of the process, if that is known. */
  readonly usualMs: number | undefined;
}

/** The part of one tenant or address, which it divides equally between the weights. */
export class GroupShare<T> implements Record<Weight, Share<T>> {
  readonly all: Share<T>;
  readonly light: Share<T>;
  readonly new: Share<T>;
  readonly heavy: Share<T>;
  readonly rested: Share<T>;

  constructor({ shared, rested }: Resource<T>) {
    this.rested = new Share(rested.queue);
    this.all = new Share(shared.queue);
    this.light = new Share(this.all);
    this.new = new Share(this.all);
    this.heavy = new Share(this.all);
  }
}

/**
 * Something scarce: time on the event loop, or room in the log. Light flows and new flows each have
 * an express lane that the others cannot fill. What does not fit queues for the shared lane,
 * or for the rested lane if the flow has just been idle.
 */
export class Resource<T> {
  readonly light: Lane;
  readonly new: Lane;
  readonly rested: QueuedLane<T>;
  readonly shared: QueuedLane<T>;
  #contendedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(limitsMs: LaneLimits) {
    this.light = new Lane(limitsMs.light);
    this.new = new Lane(limitsMs.new);
    this.rested = new QueuedLane(limitsMs.rested);
    this.shared = new QueuedLane(limitsMs.shared);
  }

  get isDue(): boolean {
    return this.rested.isDue || this.shared.isDue;
  }

  get hasWaiting(): boolean {
    return this.rested.queue.hasWaiting || this.shared.queue.hasWaiting;
  }

  /** The lane that a request may use at once. Undefined if it has to wait. */
  laneFor(group: GroupShare<T>, weight: Weight, costMs = 0): Lane | undefined {
    const { light } = this;
    const isLight = weight === 'light' && light.usedMs + HEADROOM * costMs < light.limitMs;
    const express = isLight ? light : weight === 'new' && this.new.hasRoom ? this.new : undefined;
    if (express !== undefined && group.all.leadMs < LEAD_MS_MAX) return express;
    return this.shared.isFree ? this.shared : undefined;
  }

  wait(flow: Share<T>, group: GroupShare<T>, claim: Claim, nowMs: number): void {
    const { weight, isExcused, restedMs, usualMs } = claim;
    if (restedMs !== undefined) flow.restartAt(group.rested, restedMs + nowMs / AGING_MS);
    // Only heavy flows pay for their past.
    else if (weight !== 'heavy' || isExcused) flow.restartAt(group[weight]);
    // Without the delay, a stream of new flows would keep the virtual time from advancing.
    else if (!flow.isBelow(group.heavy)) flow.restartAt(group.heavy, group.heavy.lastTag);
    if (restedMs === undefined && usualMs !== undefined) flow.forgiveAbove(usualMs);
    // Light flows all have the same tag, so those that are not excused would never get a turn.
    flow.wait(isExcused && weight !== 'light');
    this.#contendedUntilMs = nowMs + CONTENTION_MS;
  }

  /** Who pays for the use of a lane. Light flows that wait owe nothing for the express lanes. */
  payer(lane: Lane, flow: Share<T>, group: GroupShare<T>): Share<T> {
    return lane === this.shared ? flow : lane === this.rested ? group.rested : group.all;
  }

  charge(share: Share<T>, ms: number, nowMs: number): void {
    if (nowMs < this.#contendedUntilMs || this.hasWaiting) share.charge(ms);
  }
}
