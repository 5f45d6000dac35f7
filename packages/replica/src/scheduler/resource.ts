import type { Budget } from './budget.ts';
import type { Demand } from './demand.ts';
import type { Lane, Lanes } from './lanes.ts';
import { Share } from './share.ts';

/** Steps run on the event loop, and commands enter the log. Long ones of each queue apart. */
export type ResourceName = 'loop' | 'log' | 'longSteps' | 'longCommands';

/** The flows of one tenant, or of one address. */
export type Group = Readonly<Record<ResourceName, Lanes>>;

/** Something that flows compete for: one queue before a cheap and a costly budget. */
export class Resource {
  readonly name: ResourceName;
  readonly queue = new Share();
  readonly cheap: Budget;
  readonly costly: Budget;

  constructor(name: ResourceName, cheap: Budget, costly: Budget) {
    this.name = name;
    this.cheap = cheap;
    this.costly = costly;
  }

  budgetFor(demand: Demand): Budget {
    return demand.isCheap ? this.cheap : this.costly;
  }

  /** Admits a request that need not queue. Its group's debt does not delay a holder. */
  admitAtOnce(demand: Demand, groups: Group): Demand | undefined {
    const budget = this.budgetFor(demand);
    if (!budget.hasRoom) return undefined;
    if (this.queue.waiting === 0) return demand.admit(budget, undefined);
    if (!demand.isCheap) return undefined;
    const group = groups[this.name];
    const lane = group.named(demand.laneName);
    const mustQueue = lane.waiting > 0 || lane.isInDebt || (group.isInDebt && !demand.isByHolder);
    return mustQueue ? undefined : demand.admit(budget, lane);
  }

  /** False if no flow waits, or the next one finds no room. */
  serveNext(): boolean {
    if (this.queue.waiting === 0) return false;
    const lane = this.queue.next() as Lane;
    if (lane.movesFirst()) return true;
    if (!this.budgetFor(lane.first.demand).hasRoom) return false;
    lane.serve();
    return true;
  }
}
