// The flows of one group that wait for one resource.
//
// Each waits in two lanes, and leaves by the one that reaches it first. Its own lane serves small
// demands first, so a lock request passes a thousand reports. The lane `oldest` holds every flow in
// the order of arrival, so a report does not wait for ever behind lock requests.
import type { Clock } from '@lockstep/model';
import type { Demand, LaneName } from './demand.ts';
import { Heap } from './heap.ts';
import { DEBT_MS_MAX, QUANTUM_MS, Share } from './share.ts';

export interface Waiter {
  readonly client: { readonly recentMs: number };
  /** Called when a lane serves it. */
  resume(lane: Lane): void;
  resumeIfTimedOut(waiting: Waiting): void;
}

/**
 * A pool's requests of one kind weigh ever more, so that another kind passes most of them. A kind
 * can be costly for one program and cheap for another, so a connection's own record counts too.
 */
const weightOf = ({ demand, waiter, alike }: Waiting): number =>
  alike * Math.min(demand.sizeMs, waiter.client.recentMs);

/** A flow in its two lanes. */
export interface Waiting {
  readonly waiter: Waiter;
  readonly demand: Demand;
  /** The flows that waited with its kind when it came, and itself. */
  readonly alike: number;
  own: Place | undefined;
  oldest: Place | undefined;
}

interface Place {
  readonly lane: Lane;
  readonly weightMs: number;
  /** Undefined once the flow has left. The place is dropped when it reaches the front. */
  waiting: Waiting | undefined;
}

/** `servedBy` is undefined if the flow leaves without a turn. */
export function leaveLanes({ demand, own, oldest }: Waiting, servedBy?: Lane): void {
  demand.kind.waiting--;
  own!.lane.remove(own!, own!.lane === servedBy);
  oldest!.lane.remove(oldest!, false);
}

/**
 * Weighted fair queueing. A newcomer's rank is the lane's clock plus its weight. The clock advances
 * as flows are served, so a stream of lighter ones cannot pass a flow for ever.
 */
export class Lane extends Share {
  readonly #places = new Heap<Place>();
  #clockMs = 0;

  /** Call it only while a flow waits. */
  get first(): Waiting {
    return this.#places.first!.waiting!;
  }

  add(waiting: Waiting, weightMs: number): Place {
    const place = { lane: this, weightMs, waiting };
    this.#places.push(place, this.#clockMs + weightMs);
    this.countWaiting(1);
    return place;
  }

  remove(place: Place, isServedHere: boolean): void {
    if (isServedHere) this.#clockMs += place.weightMs / this.waiting;
    place.waiting = undefined;
    this.countWaiting(-1);
    if (this.waiting === 0) this.#places.clear();
    else while (this.#places.first!.waiting === undefined) this.#places.shift();
  }

  /** Resumes the first flow. */
  serve(): void {
    const { first } = this;
    leaveLanes(first, this);
    first.waiter.resume(this);
  }

  /** Moves the first flow, if its kind has turned out to belong elsewhere. False if it stays. */
  movesFirst(): boolean {
    const waiting = this.first;
    const own = waiting.own!;
    if (own.lane !== this) return false;
    const lane = (this.parent as Lanes).named(waiting.demand.laneName);
    if (lane === this && weightOf(waiting) <= 2 * own.weightMs) return false;
    waiting.own = lane.add(waiting, weightOf(waiting));
    this.remove(own, false);
    return true;
  }
}

/**
 * The lane for new kinds, whose debt lasts no longer than the work that caused it.
 *
 * Its next request may be a holder's first renewal, or one more script of 90 ms on one more
 * connection, and nothing tells them apart. After such a script, the other lanes need 90 ms to get
 * their share. On a slow log, 90 rounds take seconds, and the renewal must not wait for those.
 */
class NewLane extends Lane {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  #owesUntilMs = 0;

  constructor(parent: Lanes, clock: Pick<Clock, 'monotonicMs'>) {
    super(parent);
    this.#clock = clock;
  }

  override charge(ms: number): void {
    const nowMs = this.#clock.monotonicMs();
    this.#owesUntilMs = Math.min(Math.max(this.#owesUntilMs, nowMs) + ms, nowMs + DEBT_MS_MAX);
    super.charge(ms);
  }

  protected override debtMsMax(): number {
    return Math.max(QUANTUM_MS, this.#owesUntilMs - this.#clock.monotonicMs());
  }
}

export class Lanes extends Share {
  readonly #lanes: Partial<Record<LaneName | 'oldest', Lane>> = {};
  readonly #clock: Pick<Clock, 'monotonicMs'>;

  constructor(parent: Share, clock: Pick<Clock, 'monotonicMs'>) {
    super(parent);
    this.#clock = clock;
  }

  named(name: LaneName | 'oldest'): Lane {
    if (name === 'new') this.#lanes.new ??= new NewLane(this, this.#clock);
    // A request that only seemed cheap is charged to the group, and not to the next lock request.
    this.#lanes[name] ??= new Lane(this, name === 'cheap' ? QUANTUM_MS : undefined);
    return this.#lanes[name];
  }

  add(waiter: Waiter, demand: Demand): Waiting {
    const alike = ++demand.kind.waiting;
    const waiting: Waiting = { waiter, demand, alike, own: undefined, oldest: undefined };
    waiting.own = this.named(demand.laneName).add(waiting, weightOf(waiting));
    waiting.oldest = this.named('oldest').add(waiting, 0);
    return waiting;
  }
}
