// What a request is expected to cost, and so where it waits.
//
// History alone misleads: ZUNIONSTORE takes 20 µs on a small set, and a second on a large one. So
// the adapter looks at the data that the request names, and passes an `Estimate`. History remains
// for what the data cannot show, such as a script's loops or a key's watchers.
import type { Budget } from './budget.ts';
import type { CostClass } from './cost-classes.ts';
import type { Lane } from './lanes.ts';
import { QUANTUM_MS } from './share.ts';

/** A script that this member has never run is expected to cost this much. */
export const NEW_SCRIPT_MS = 2;
const CHEAP_MS_MAX = 1 / 2;
/** A request of this cost runs alone, and a rest follows it. */
export const LONG_MS = 100;
/** Estimates come from unchecked arguments, and a budget could never subtract an infinite one. */
const ESTIMATE_MS_MAX = 60_000;

/** What an adapter reads from the state about a request, before it runs. */
export interface Estimate {
  /** The work on the stored data that it names, in the milliseconds of the work meter. */
  readonly dataMs: number;
  /** What it may do beyond that, as a script or a search may. It counts until it is measured. */
  readonly possibleMs?: number | undefined;
  /** It names a live hold and that hold's owner. Read only when needed, so it can be a getter. */
  readonly isByHolder?: boolean | undefined;
}

export const NO_DATA: Estimate = { dataMs: 0 };

export const mostMs = ({ dataMs, possibleMs = 0 }: Estimate): number => dataMs + possibleMs;

export type LaneName = 'holders' | 'new' | 'cheap' | 'costly';

/** One request's claim on a resource. Its cost changes while it waits, if its kind is measured. */
export class Demand {
  readonly kind: CostClass;
  /** Once it is admitted: what it uses, and who pays. Undefined means nothing, and nobody. */
  budget: Budget | undefined;
  lane: Lane | undefined;
  /** What its flow has in flight, or has run since it was last idle. */
  flowMs: number;
  readonly #estimate: Estimate;
  readonly #extraMs: number;
  #isByHolder: boolean | undefined;

  /** `extraMs` is certain to come on top. */
  constructor(kind: CostClass, estimate: Estimate, extraMs: number, flowMs: number) {
    this.kind = kind;
    this.#estimate = estimate;
    this.#extraMs = extraMs;
    this.flowMs = flowMs;
  }

  get isByHolder(): boolean {
    this.#isByHolder ??= this.#estimate.isByHolder === true;
    return this.#isByHolder;
  }

  get isNewScript(): boolean {
    return this.kind.isScript && !this.kind.isMeasured;
  }

  /** The cost for which there is evidence. A holder's request gets the benefit of the doubt. */
  get knownMs(): number {
    const { dataMs, possibleMs = 0 } = this.#estimate;
    const isOpen = possibleMs > 0 && !this.kind.isMeasured && !this.isByHolder;
    const ms = Math.min(dataMs + (isOpen ? possibleMs : 0), ESTIMATE_MS_MAX) || 0;
    return Math.max(this.kind.peakMs, ms) + this.#extraMs;
  }

  get expectedMs(): number {
    return Math.max(this.knownMs, this.isNewScript ? NEW_SCRIPT_MS + this.#extraMs : 0);
  }

  /** With its flow's other work, up to a quantum. So a pipeline of cheap requests is costly. */
  get sizeMs(): number {
    const ms = this.expectedMs;
    return Math.max(ms, Math.min(QUANTUM_MS, ms + this.flowMs));
  }

  /** Whether it takes from the budget for cheap requests. */
  get isCheap(): boolean {
    return this.kind.isMeasured ? this.sizeMs <= CHEAP_MS_MAX : this.isByHolder;
  }

  get laneName(): LaneName {
    if (this.isByHolder) return 'holders';
    if (!this.kind.isMeasured) return 'new';
    return this.isCheap ? 'cheap' : 'costly';
  }

  admit(budget: Budget | undefined, lane: Lane | undefined): this {
    this.budget = budget;
    this.lane = lane;
    return this;
  }
}
