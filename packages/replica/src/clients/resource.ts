// Rules 2 and 5 of decision 17: one queue before two budgets, for cheap and for costly requests.
import type { Budget } from './budget.ts';
import { CostClasses } from './cost-classes.ts';
import type { Lane } from './lanes.ts';
import { Share } from './share.ts';

const CHEAP_MS_MAX = 1 / 2;

/** Time on the event loop, or room in the log. */
export class Resource {
  readonly queue = new Share();
  readonly costClasses = new CostClasses();
  readonly cheap: Budget;
  readonly costly: Budget;

  constructor(cheap: Budget, costly: Budget) {
    this.cheap = cheap;
    this.costly = costly;
  }

  budgetFor(demandMs = Number.POSITIVE_INFINITY): Budget {
    return demandMs <= CHEAP_MS_MAX ? this.cheap : this.costly;
  }

  letsSkip(lane: Lane, budget: Budget): boolean {
    return budget === this.cheap && budget.hasRoom && lane.waiting === 0 && !lane.isInDebt;
  }

  /** False if no flow waits, or the next one finds no room. */
  serveNext(): boolean {
    const lane = this.queue.waiting > 0 ? (this.queue.next() as Lane) : undefined;
    if (lane === undefined || !this.budgetFor(lane.sizeMs).hasRoom) return false;
    lane.shift().resume();
    return true;
  }
}
