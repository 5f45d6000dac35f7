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

/** The part of one tenant or address. Its light flows and its heavy flows get half each. */
export class GroupShare<T> {
  readonly all: Share<T>;
  readonly light: Share<T>;
  readonly heavy: Share<T>;

  constructor(root: Share<T>) {
    this.all = new Share(root);
    this.light = new Share(this.all);
    this.heavy = new Share(this.all);
  }
}

/**
 * Something scarce: time on the event loop, or room in the log. A light request takes the express
 * lane, which heavy ones cannot fill. All others queue fairly for the shared lane.
 */
export class Resource<T> {
  readonly express: Lane;
  readonly shared: Lane;
  readonly queue = new Share<T>();
  #contendedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(expressMs: number, sharedMs: number) {
    this.express = new Lane(expressMs);
    this.shared = new Lane(sharedMs);
  }

  /** True if a flow waits and there is room for it. */
  get isDue(): boolean {
    return this.queue.hasWaiting && this.shared.hasRoom;
  }

  /** The lane that a request may use at once. Undefined if it has to wait. */
  laneFor(group: GroupShare<T>, isLight: boolean): Lane | undefined {
    if (isLight && this.express.hasRoom && group.all.leadMs < LEAD_MS_MAX) return this.express;
    return this.shared.hasRoom && !this.queue.hasWaiting ? this.shared : undefined;
  }

  /** Light flows wait in order of arrival: a pause that hit one of them is not its fault. */
  wait(flow: Share<T>, group: GroupShare<T>, isLight: boolean, nowMs: number): void {
    const parent = isLight ? group.light : group.heavy;
    if (isLight || !flow.isBelow(parent)) flow.restartAt(parent);
    flow.wait();
    this.#contendedUntilMs = nowMs + CONTENTION_MS;
  }

  charge(share: Share<T>, ms: number, nowMs: number): void {
    if (this.queue.hasWaiting || nowMs < this.#contendedUntilMs) share.charge(ms);
  }
}
