import { BudgetExceeded } from '@lockstep/state-machine';

/** Where a transaction's work is counted. `spend` throws BudgetExceeded when it is too much. */
export interface Work {
  spend(steps: number): void;
}

/**
 * Steps of the budget by what is done; one is about 40 ns. The same on all members:
 * nothing here may depend on whose client waits.
 */
export const COST = {
  /** A comparison, a range: looking up where it begins. */
  lookUp: 10,
  /** A key that a range or a comparison passes. */
  visit: 4,
  /** A row that a range answers, beside its bytes; more where rows are sorted. */
  row: 4,
  sortedRow: 16,
  /** Superseded versions are read from disk, their size unknown before. */
  historyRow: 1000,
  put: 100,
  deletion: 50,
} as const;

const BYTES_PER_STEP = 64;

/** Steps for handing over so many bytes. */
export const bytesCost = (bytes: number): number => Math.floor(bytes / BYTES_PER_STEP);

/** For requests of one operation, whose work is bounded by what the store holds. */
export const UNCOUNTED: Work = { spend: () => undefined };

/** Work outside of the log: what a read-only transaction may do. */
export class ReadWork implements Work {
  #left: number;

  constructor(steps: number) {
    this.#left = steps;
  }

  spend(steps: number): void {
    this.#left -= steps;
    if (this.#left < 0) throw new BudgetExceeded('read-only transaction over its budget');
  }
}

/**
 * From this level on a transaction's largest scans are free, and keys-only reads pay for no value.
 */
export const FREE_SCANS_LEVEL = 3;
/** Enough to read a prefix and delete it. */
const FREE_SCANS = 2;

/**
 * A plain Range or DeleteRange may pass every key, so a transaction may too: its largest scans are
 * free. The budget bounds the rest, which keeps one request from passing the store many times.
 */
export class FreeScans implements Work {
  readonly #budget: Work;
  /** Costs of the largest scans so far, ascending. */
  readonly #largest = Array<number>(FREE_SCANS).fill(0);
  /** Cost of the running scan. */
  #current: number | undefined;

  constructor(budget: Work) {
    this.#budget = budget;
  }

  scan<T>(run: () => T): T {
    this.#current = 0;
    const result = run();
    this.#largest[0] = Math.max(this.#largest[0]!, this.#current);
    this.#largest.sort((a, b) => a - b);
    this.#current = undefined;
    return result;
  }

  /** A scan pays up to the cost of the smallest free one; beyond that it takes that one's place. */
  spend(steps: number): void {
    if (this.#current === undefined) {
      this.#budget.spend(steps);
      return;
    }
    const due = Math.min(steps, this.#largest[0]! - this.#current);
    this.#current += steps;
    if (due > 0) this.#budget.spend(due);
  }
}

/** Runs one pass over a range of keys. */
export const scan = <T>(work: Work, run: () => T): T =>
  work instanceof FreeScans ? work.scan(run) : run();
